// A topic's settings with their sources. Its own settings come first.
import { useState } from "preact/hooks";
import { topicPath } from "../api/client";
import type { Setting, Source } from "../api/schema";
import { useResource } from "../api/useResource";
import { useRoute } from "../state/route";
import { Button, useRefusal } from "../ui/controls";
import { Loaded } from "../ui/Loaded";
import { Badge, Empty } from "../ui/panels";
import { type Column, Search, Table } from "../ui/Table";
import { Text } from "../ui/Text";
import { Documentation, EditSetting } from "./EditSetting";

const SOURCES: Record<Source, string> = {
  topic: "This topic",
  broker: "Broker default",
  cluster: "Cluster default",
  file: "Startup setting",
  default: "Default",
};
const COLUMNS: Column<Setting>[] = [
  {
    title: "Setting",
    kind: "prose",
    cell: (setting) => (
      <>
        <strong>{setting.name}</strong>
        <Documentation setting={setting} />
      </>
    ),
  },
  {
    title: "Value",
    kind: "name",
    cell: ({ value, display }) =>
      value == null ? (
        <i class="muted">not set</i>
      ) : (
        <code title={value}>
          <Text value={display ?? value} />
        </code>
      ),
  },
  {
    title: "Source",
    cell: ({ source }) => <Badge tone={source === "topic" ? "info" : undefined}>{SOURCES[source]}</Badge>,
  },
];

export function Settings({ topic, mayAlter }: { topic: string; mayAlter: boolean }) {
  const resource = useResource<Setting[]>(`${topicPath(topic)}/settings`, 10_000);
  const { search = "" } = useRoute().query;
  const [editing, setEditing] = useState<Setting>();
  const refusal = useRefusal("AlterConfigs on the topic");
  const edit: Column<Setting> = {
    title: <span class="unseen">Action</span>,
    kind: "action",
    cell: (setting) =>
      setting.is_read_only ? (
        <span class="muted">Fixed</span>
      ) : (
        <Button kind="quiet" label={`Edit ${setting.name}`} onClick={() => setEditing(setting)}>
          Edit
        </Button>
      ),
  };
  const rows = (resource.data ?? [])
    .filter(({ name }) => name.includes(search.trim().toLowerCase()))
    .sort((a, b) => Number(b.source === "topic") - Number(a.source === "topic"));
  return (
    <div class="card">
      <header>
        <Search label="Search settings" />
        {!mayAlter && <p class="muted">You cannot edit settings. {refusal}</p>}
      </header>
      <Loaded resource={resource}>
        {() =>
          rows.length === 0 ? (
            <Empty icon="search" title="No setting matches this search" />
          ) : (
            <Table
              label="Settings"
              columns={mayAlter ? [...COLUMNS, edit] : COLUMNS}
              rows={rows}
              rowKey={({ name }) => name}
            />
          )
        }
      </Loaded>
      {editing && <EditSetting topic={topic} setting={editing} onClose={() => setEditing(undefined)} />}
    </div>
  );
}
