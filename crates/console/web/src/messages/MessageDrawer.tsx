// One whole message. It is requested only if the scan does not have all of it.
import { useState } from "preact/hooks";
import { API, topicPath } from "../api/client";
import type { Header, Message } from "../api/schema";
import { useResource } from "../api/useResource";
import { time } from "../format/time";
import { setQuery, topicLink, withQuery } from "../state/route";
import { Button, Copy } from "../ui/controls";
import { Dialog } from "../ui/Dialog";
import { Loaded } from "../ui/Loaded";
import { Card, Note } from "../ui/panels";
import { Pager, Table } from "../ui/Table";
import { DataView } from "./DataView";
import { Excerpt, messageId, MessageTier } from "./MessageTable";
import { isDeadLetter, Resend } from "./Resend";

const HEADERS_PER_PAGE = 20;

export function MessageDrawer({ topic, id, listed }: { topic: string; id: string; listed: Message[] }) {
  const [partition, offset] = id.split("-").map(Number);
  const [known] = useState(() => listed.find((each) => messageId(each) === id && !each.is_truncated));
  const path = `${topicPath(topic)}/partitions/${partition}/messages/${offset}`;
  const requested = useResource<Message>(known ? null : path, 0);
  const [isResending, setResending] = useState(false);
  const close = () => setQuery({ message: null });
  const whole = withQuery(`${API}${topicPath(topic)}/export`, {
    partitions: partition,
    from: offset,
    to: Number(offset) + 1,
    uncommitted: true,
  });
  const link = new URL(topicLink(topic, "messages", { message: id }), location.href).href;
  if (isResending) return <Resend letter={path} onClose={close} />;
  return (
    <Dialog kind="drawer" title={`Partition ${partition}, offset ${offset}`} onClose={close}>
      <div class="stack padded">
        <Loaded resource={known ? { data: known } : requested}>
          {(message) => (
            <>
              <p class="spread">
                <span>{time(message.timestamp, "ms")}</span>
                <MessageTier message={message} />
              </p>
              <p class="spread">
                <a href={link}>Link to this message</a>
                <Copy text={link} label="Copy link" />
              </p>
              {isDeadLetter(message) && (
                <p class="spread">
                  <span>This is the dead letter of a record that failed.</span>
                  <Button icon="send" onClick={() => setResending(true)}>
                    Send again
                  </Button>
                </p>
              )}
              {message.is_truncated && (
                <Note tone="warning">
                  <p>This message is too large to show, copy or save in full.</p>
                  <a href={whole} download="">
                    Export the whole message
                  </a>
                </Note>
              )}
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
