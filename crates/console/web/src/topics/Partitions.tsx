// A topic's partitions, and the dialog that adds more.
import { useState } from "preact/hooks";
import { send, topicPath } from "../api/client";
import type { Offsets, Partition, PartitionCount, Topic, TopicDetail } from "../api/schema";
import { bytes, count, plural, UNKNOWN } from "../format/numbers";
import { TierLegend } from "../history/tiers";
import { ChangeButton, Field } from "../ui/controls";
import { FormDialog } from "../ui/Dialog";
import { Badge, Card, Meter, Note } from "../ui/panels";
import { type Column, Pager, Table } from "../ui/Table";

const COLUMNS: Column<Partition>[] = [
  { title: "Partition", cell: ({ partition }) => <strong>{partition}</strong> },
  {
    title: "Leader",
    cell: ({ leader }) => (leader == null ? <Badge tone="critical">Offline</Badge> : `Broker ${leader}`),
  },
  {
    title: "Replicas in sync",
    cell: ({ replicas, isr }) =>
      replicas.map((id) =>
        isr.includes(id) ? <Badge tone="ok">{id}</Badge> : <Badge tone="warning">{id} out of sync</Badge>,
      ),
  },
  { title: "Start", kind: "number", cell: ({ offsets }) => count(offsets?.start) },
  { title: "Local start", kind: "number", cell: ({ offsets }) => count(offsets?.disk_start) },
  {
    title: "Tiered end",
    kind: "number",
    cell: ({ offsets }) => (offsets && offsets.bucket_end == null ? "–" : count(offsets?.bucket_end)),
  },
  { title: "End", kind: "number", cell: ({ offsets }) => count(offsets?.end) },
  { title: "Offsets by tier", cell: ({ offsets }) => (offsets ? <Tiers {...offsets} /> : UNKNOWN) },
  { title: "Size", kind: "number", cell: ({ storage }) => bytes(storage?.bytes) },
];

export function Partitions({ detail }: { detail: TopicDetail }) {
  const [isAdding, setAdding] = useState(false);
  return (
    <Card
      title="Partitions"
      actions={
        <>
          <TierLegend />
          {!detail.topic.is_internal && (
            <ChangeButton
              may={detail.may.add_partitions}
              needs="Alter on the topic"
              icon="plus"
              onClick={() => setAdding(true)}
            >
              Add partitions
            </ChangeButton>
          )}
        </>
      }
    >
      <Table label="Partitions" columns={COLUMNS} rows={detail.partitions} rowKey={({ partition }) => partition} />
      <Pager paging={detail.paging} />
      {isAdding && <AddPartitions topic={detail.topic} onClose={() => setAdding(false)} />}
    </Card>
  );
}

function Tiers({ start, disk_start, bucket_end, end }: Offsets) {
  const tiered = Math.max(bucket_end ?? 0, disk_start);
  return (
    <Meter
      total={end - start}
      parts={[
        ["bucket", disk_start - start],
        ["both", tiered - disk_start],
        ["disk", end - tiered],
      ]}
    />
  );
}

function AddPartitions({ topic, onClose }: { topic: Topic; onClose: () => void }) {
  const [total, setTotal] = useState(`${topic.partitions + 1}`);
  const add = async () => {
    await send("POST", `${topicPath(topic.name)}/partitions`, { partitions: Number(total) } satisfies PartitionCount);
    return `${topic.name} now has ${total} partitions.`;
  };
  return (
    <FormDialog title="Add partitions" action="Add" onSubmit={add} onClose={onClose}>
      <Field
        label="New total"
        type="number"
        required
        min={topic.partitions + 1}
        hint={`The topic has ${plural(topic.partitions, "partition")}.`}
        value={total}
        onValue={setTotal}
      />
      <Note tone="warning">
        Partitions cannot be removed. Producers will send some existing keys to other partitions.
      </Note>
    </FormDialog>
  );
}
