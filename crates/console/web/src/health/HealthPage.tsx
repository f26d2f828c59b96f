// The cluster's health, with the next action for each finding.
import type { Finding, Health } from "../api/schema";
import { useResource } from "../api/useResource";
import { count, UNKNOWN } from "../format/numbers";
import { visible } from "../format/text";
import { duration, time } from "../format/time";
import { topicLink } from "../state/route";
import { useSession } from "../state/session";
import { Command } from "../ui/controls";
import { Loaded } from "../ui/Loaded";
import { Note, Page, Stat } from "../ui/panels";
import { Brokers, QuorumCard } from "./Brokers";

export function HealthPage() {
  const resource = useResource<Health>("health", 2000);
  const { cluster } = useSession();
  return (
    <Page title="Health" about={`Cluster ${cluster?.id}`}>
      <Loaded resource={resource}>
        {(health) => (
          <>
            {health.status === "ok" && !resource.error && (
              <Note tone="ok">
                <h2>The cluster is healthy</h2>
                {health.findings.length === 0 && <p>No action is needed.</p>}
              </Note>
            )}
            {health.findings.map((finding) => (
              <FindingNote finding={finding} />
            ))}
            <Figures health={health} />
            <Brokers health={health} />
            <QuorumCard quorum={health.quorum} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

function FindingNote({ finding }: { finding: Finding }) {
  return (
    <Note tone={finding.severity}>
      <h2>{visible(finding.summary)}</h2>
      <p>
        <strong>Next:</strong> {finding.action}
      </p>
      {finding.topics.length > 0 && (
        <p class="row">
          Affects{" "}
          {finding.topics.map((name) => (
            <a key={name} href={topicLink(name, "partitions")}>
              {name}
            </a>
          ))}
        </p>
      )}
      {finding.command && <Command text={finding.command} />}
    </Note>
  );
}

function Figures({ health }: { health: Health }) {
  const { brokers, quorum, recovery_point_ms: pointMs, recovery_interval_ms: intervalMs } = health;
  const running = brokers.filter(({ state }) => state === "up" || state === "cordoned").length;
  // A broker that does not report may have damage, or lag in its import.
  const isPartial = brokers.some(({ state }) => state === "silent" || state === "down");
  const age = pointMs == null ? (intervalMs ? UNKNOWN : "none") : `${duration(health.as_of_ms - pointMs)} ago`;
  return (
    <dl class="stats">
      <Stat label="Brokers up" value={`${running} of ${brokers.length}`}>
        {quorum.leader == null ? "No controller is known" : `Node ${quorum.leader} is the controller`}
      </Stat>
      <Stat label="Topics" value={count(health.topics)}>
        <a href="#/topics">Show topics</a>
      </Stat>
      <Stat label="Partitions" value={count(health.partitions)}>
        {count(health.offline_partitions)} offline · {count(health.under_replicated_partitions)} under-replicated
      </Stat>
      <Stat label="Recovery point" value={age}>
        {!intervalMs
          ? "The cuts are off"
          : pointMs == null
            ? `A cut is due every ${duration(intervalMs)}`
            : `A rebuild restores ${time(pointMs)}`}
      </Stat>
      <Stat
        label="Known damage"
        value={health.damage_findings ? count(health.damage_findings) : isPartial ? UNKNOWN : "none"}
      >
        {isPartial
          ? "Not all brokers report"
          : health.scrubbed_ms == null
            ? "No objects checked yet"
            : `Objects checked up to ${time(health.scrubbed_ms)}`}
      </Stat>
      {health.import && (
        <Stat
          label="Import"
          value={health.import.lag_ms ? `${duration(health.import.lag_ms)} of lag` : isPartial ? UNKNOWN : "caught up"}
        >
          {count(health.import.topics)} {health.import.topics === 1 ? "topic" : "topics"} from {health.import.source}
        </Stat>
      )}
    </dl>
  );
}
