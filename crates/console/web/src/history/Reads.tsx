// The running replays, and the reads from the bucket by principal.
import type { History } from "../api/schema";
import { bytes, money } from "../format/numbers";
import { duration, time } from "../format/time";
import { topicLink } from "../state/route";
import { Card } from "../ui/panels";
import { Table } from "../ui/Table";
import { Text } from "../ui/Text";

export function Reads({ history: { replays, readers, prices } }: { history: History }) {
  return (
    <div class="columns">
      <Card title="Running replays" about="Clients that have read from the bucket in the last 30 seconds.">
        {replays.length === 0 ? (
          <p class="empty">No replay is running.</p>
        ) : (
          <Table
            label="Running replays"
            rows={replays}
            rowKey={(each) => JSON.stringify([each.topic, each.principal, each.client_id])}
            columns={[
              {
                title: "Client",
                kind: "name",
                cell: (each) => (
                  <>
                    <strong>
                      <Text value={each.client_id} />
                    </strong>
                    <p class="muted small">
                      <Text value={each.principal} />
                    </p>
                  </>
                ),
              },
              {
                title: "Position",
                kind: "name",
                cell: (each) => (
                  <>
                    <a href={topicLink(each.topic, "history")}>{each.topic}</a>
                    <p class="muted small">{time(each.position_ms, "minute")}</p>
                  </>
                ),
              },
              {
                title: "Speed",
                kind: "number",
                cell: (each) => (
                  <>
                    {bytes(each.bytes_per_second)}/s
                    <p class="muted small">
                      {bytes(each.bytes)} in {duration(each.last_read_ms - each.started_ms)}
                    </p>
                  </>
                ),
              },
            ]}
          />
        )}
      </Card>
      <Card title="Readers of the bucket" about="By principal, since the brokers started.">
        {readers.length === 0 ? (
          <p class="empty">No client has read from the bucket.</p>
        ) : (
          <Table
            label="Readers"
            rows={readers}
            rowKey={({ principal }) => principal}
            columns={[
              { title: "Principal", kind: "name", cell: ({ principal }) => <Text value={principal} /> },
              { title: "Read", kind: "number", cell: (each) => bytes(each.bytes) },
              { title: "Fees", kind: "number", cell: ({ fees }) => money(fees, prices) },
            ]}
          />
        )}
      </Card>
    </div>
  );
}
