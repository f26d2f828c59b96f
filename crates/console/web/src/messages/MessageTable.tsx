// The rows of a scan, each with the start of its key and value.
import { useMemo, useState } from "preact/hooks";
import type { Data, Message } from "../api/schema";
import { bytes } from "../format/numbers";
import { time } from "../format/time";
import { Swatch } from "../history/tiers";
import { setQuery } from "../state/route";
import { Badge } from "../ui/panels";
import { type Column, Pager, Table } from "../ui/Table";
import { Text } from "../ui/Text";
import { decode, hex } from "./bytes";

const SCAN_ROWS = 500;
const TAIL_ROWS = 200;

export const messageId = ({ partition, offset }: Message) => `${partition}-${offset}`;

const COLUMNS: Column<Message>[] = [
  { title: "Timestamp (UTC)", cell: ({ timestamp }) => time(timestamp, "ms", "") },
  { title: "Partition", kind: "number", cell: ({ partition }) => partition },
  {
    title: "Offset",
    kind: "number",
    cell: (each) => (
      <button
        class="opener"
        aria-label={`Open offset ${each.offset} of partition ${each.partition}`}
        onClick={() => setQuery({ message: messageId(each) })}
      >
        {each.offset}
      </button>
    ),
  },
  { title: "Key", kind: "key", cell: ({ key }) => <Excerpt data={key} length={40} /> },
  { title: "Value", kind: "value", cell: ({ value }) => <Excerpt data={value} length={160} /> },
  { title: "Size", kind: "number", cell: ({ value }) => (value ? bytes(value.bytes) : "–") },
  { title: "Read from", cell: (each) => <MessageTier message={each} /> },
];

export function MessageTable({ messages, isLive }: { messages: Message[]; isLive: boolean }) {
  const total = messages.length;
  const page_size = isLive ? TAIL_ROWS : SCAN_ROWS;
  // New messages bring their page into view.
  const [chosen, choose] = useState<{ page: number; total: number }>();
  const newest = isLive ? 1 : Math.ceil(total / page_size);
  const page = chosen?.total === total ? chosen.page : newest;
  // Progress arrives five times a second, and must not redraw the rows.
  const table = useMemo(() => {
    const rows = messages.slice((page - 1) * page_size, page * page_size);
    return <Table label="Messages" columns={COLUMNS} rows={rows} rowKey={messageId} />;
  }, [messages, page, page_size]);
  return (
    <>
      {table}
      <Pager paging={{ page, page_size, total }} onPage={(next) => choose({ page: next, total })} />
    </>
  );
}

export function MessageTier({ message }: { message: Message }) {
  return message.is_cold ? <Swatch colour="bucket">Bucket</Swatch> : <Swatch colour="disk">Disk</Swatch>;
}

export function Excerpt({ data, length }: { data: Data | null | undefined; length: number }) {
  if (!data) return <i class="muted">null</i>;
  const text = data.decoded ?? data.text;
  if (text != null)
    return (
      <code>
        <Text value={text.slice(0, length)} />
        {text.length > length && "…"}
      </code>
    );
  const start = decode(data).subarray(0, length / 3);
  return (
    <>
      <Badge>binary</Badge>{" "}
      <code>
        {hex(start)}
        {data.bytes > start.length && "…"}
      </code>
    </>
  );
}
