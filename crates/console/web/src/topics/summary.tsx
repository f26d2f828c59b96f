// The short descriptions of topics that several screens share.
import type { Policy, Topic } from "../api/schema";
import { bytes, count, UNKNOWN } from "../format/numbers";
import { duration } from "../format/time";
import { Command } from "../ui/controls";
import { Badge, Empty } from "../ui/panels";

export function retention(policy: Policy | null | undefined): string {
  if (!policy) return UNKNOWN;
  const limits = [
    policy.retention_ms >= 0 && duration(policy.retention_ms),
    policy.retention_bytes >= 0 && `${bytes(policy.retention_bytes)} per partition`,
  ];
  return limits.filter(Boolean).join(" or ") || "forever";
}

export function TopicBadges({ topic }: { topic: Topic }) {
  const { policy, offline_partitions: offline, under_replicated_partitions: lacking } = topic;
  return (
    <>
      {topic.is_internal && <Badge>Internal</Badge>}
      {topic.is_importing && <Badge>Read-only import</Badge>}
      {policy?.is_compacted && <Badge>Compacted</Badge>}
      {policy && !policy.is_tiered && !policy.is_compacted && <Badge>Not tiered</Badge>}
      {offline > 0 && <Badge tone="critical">{count(offline)} offline</Badge>}
      {lacking > 0 && <Badge tone="warning">{count(lacking)} under-replicated</Badge>}
    </>
  );
}

export function NoTopics({ search }: { search?: string }) {
  if (search) return <Empty icon="search" title="No topic matches this search" />;
  return (
    <Empty icon="topics" title="No topics to show">
      <p>Create a topic and write a record to it.</p>
      <Command text="strandline topics create events && echo hello | strandline produce events" />
    </Empty>
  );
}

export function NoRecords({ topic }: { topic: string }) {
  return (
    <Empty icon="topics" title="This topic has no records">
      <p>Write one with any Kafka client, or from a terminal.</p>
      <Command text={`echo hello | strandline produce ${topic}`} />
    </Empty>
  );
}
