// One whole message. It is requested only if the scan does not have all of it.
import { useState } from "preact/hooks";
import { topicPath } from "../api/client";
import type { Header, Message } from "../api/schema";
import { useResource } from "../api/useResource";
import { time } from "../format/time";
import { setQuery } from "../state/route";
import { Dialog } from "../ui/Dialog";
import { Loaded } from "../ui/Loaded";
import { Card } from "../ui/panels";
import { Pager, Table } from "../ui/Table";
import { DataView } from "./DataView";
import { Excerpt, messageId, MessageTier } from "./MessageTable";

const HEADERS_PER_PAGE = 20;

export function MessageDrawer({ topic, id, listed }: { topic: string; id: string; listed: Message[] }) {
  const [partition, offset] = id.split("-").map(Number);
  const [known] = useState(() => listed.find((each) => messageId(each) === id && !each.is_truncated));
  const requested = useResource<Message>(
    known ? null : `${topicPath(topic)}/partitions/${partition}/messages/${offset}`,
    0,
  );
  return (
    <Dialog
      kind="drawer"
      title={`Partition ${partition}, offset ${offset}`}
      onClose={() => setQuery({ message: null })}
    >
      <div class="stack padded">
        <Loaded resource={known ? { data: known } : requested}>
          {(message) => (
            <>
              <p class="spread">
                <span>{time(message.timestamp, "ms")}</span>
                <MessageTier message={message} />
              </p>
              <DataView title="Key" data={message.key} file={`${topic}-${id}.key`} />
              <DataView title="Value" data={message.value} file={`${topic}-${id}.value`} />
              <Headers headers={message.headers} />
            </>
          )}
        </Loaded>
      </div>
    </Dialog>
  );
}

function Headers({ headers }: { headers: Header[] }) {
  const [page, setPage] = useState(1);
  if (headers.length === 0) return <Card title="Headers" actions={<i class="muted">none</i>} />;
  const rows = headers.slice((page - 1) * HEADERS_PER_PAGE, page * HEADERS_PER_PAGE);
  return (
    <Card title="Headers">
      <Table
        label="Headers"
        rows={rows}
        rowKey={(row) => rows.indexOf(row)}
        columns={[
          { title: "Name", kind: "name", cell: ({ key }) => <Excerpt data={key} length={500} /> },
          { title: "Value", kind: "prose", cell: ({ value }) => <Excerpt data={value} length={10_000} /> },
        ]}
      />
      <Pager paging={{ page, page_size: HEADERS_PER_PAGE, total: headers.length }} onPage={setPage} />
    </Card>
  );
}
