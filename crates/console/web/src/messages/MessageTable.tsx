// The rows of a scan, each with the start of its key and value.
import { useMemo } from "preact/hooks";
import type { Data, Message } from "../api/schema";
import { bytes } from "../format/numbers";
import { time } from "../format/time";
import { Swatch } from "../history/tiers";
import { setQuery } from "../state/route";
import { Badge } from "../ui/panels";
import { type Column, Table } from "../ui/Table";
import { Text } from "../ui/Text";
import { decode, hex } from "./bytes";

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

export function MessageTable({ messages }: { messages: Message[] }) {
  // Progress arrives five times a second, and must not redraw the rows.
  return useMemo(() => <Table label="Messages" columns={COLUMNS} rows={messages} rowKey={messageId} />, [messages]);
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
