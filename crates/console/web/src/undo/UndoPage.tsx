// The deletions and lowered retentions that can be undone.
import { useState } from "preact/hooks";
import { send } from "../api/client";
import type { UndoEntry, UndoRequest } from "../api/schema";
import { useResource } from "../api/useResource";
import { count, plural } from "../format/numbers";
import { time } from "../format/time";
import { navigate, topicLink } from "../state/route";
import { useSession } from "../state/session";
import { Button, Field } from "../ui/controls";
import { FormDialog } from "../ui/Dialog";
import { Loaded } from "../ui/Loaded";
import { Badge, Empty, Page } from "../ui/panels";
import { Table } from "../ui/Table";

export function UndoPage() {
  const resource = useResource<UndoEntry[]>("undo", 10_000);
  const [restoring, setRestoring] = useState<UndoEntry>();
  const { is_read_only } = useSession();
  return (
    <Page
      title="Undo"
      about="The bucket keeps deleted topics, and the records that a lowered retention removes, until the undo window ends."
    >
      <div class="card">
        <Loaded resource={resource}>
          {(entries) =>
            entries.length === 0 ? (
              <Empty icon="undo" title="Nothing to undo" />
            ) : (
              <Table
                label="Changes"
                rows={entries}
                rowKey={({ id }) => id}
                columns={[
                  { title: "Topic", kind: "name", cell: ({ topic }) => <strong>{topic}</strong> },
                  {
                    title: "Change",
                    cell: ({ cause }) =>
                      cause === "deletion" ? (
                        <Badge tone="critical">Deleted</Badge>
                      ) : (
                        <Badge tone="warning">Retention lowered</Badge>
                      ),
                  },
                  { title: "Records", kind: "number", cell: ({ records }) => count(records) },
                  { title: "Changed", cell: ({ since_ms }) => time(since_ms, "minute") },
                  { title: "Kept until", cell: ({ until_ms }) => time(until_ms, "minute") },
                  {
                    title: <span class="unseen">Action</span>,
                    kind: "action",
                    cell: (entry) =>
                      is_read_only ? (
                        <span class="muted">Read-only</span>
                      ) : (
                        <Button icon="undo" label={`Restore ${entry.topic}`} onClick={() => setRestoring(entry)}>
                          Restore
                        </Button>
                      ),
                  },
                ]}
              />
            )
          }
        </Loaded>
      </div>
      {restoring && <Restore entry={restoring} onClose={() => setRestoring(undefined)} />}
    </Page>
  );
}

function Restore({ entry: { id, topic, cause, records }, onClose }: { entry: UndoEntry; onClose: () => void }) {
  const isCopy = cause === "lowered_retention_of_compacted";
  const [name, setName] = useState(isCopy ? `${topic}-restored` : topic);
  const restore = async () => {
    await send("POST", "undo", { id, name: name === topic ? null : name } satisfies UndoRequest);
    navigate(topicLink(name, "partitions"));
    return `Restored ${name}.`;
  };
  return (
    <FormDialog title={`Restore ${topic}`} action="Restore" onSubmit={restore} onClose={onClose}>
      <p>
        This restores {records == null ? "the kept records" : plural(records, "record")} from the bucket
        {cause === "lowered_retention" && ", and the earlier retention"}.
      </p>
      {cause !== "lowered_retention" && (
        <Field
          label="Name"
          required
          value={name}
          onValue={setName}
          hint={
            isCopy
              ? "The records of a compacted topic return as a second topic."
              : "Choose another name if the old one is in use."
          }
        />
      )}
    </FormDialog>
  );
}
