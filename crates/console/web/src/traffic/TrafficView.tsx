// The traffic of the cluster or of a topic: its current rates, its plots, and each broker's share.
import { topicPath } from "../api/client";
import type { BrokerTraffic, TopicTraffic, Traffic } from "../api/schema";
import { useResource } from "../api/useResource";
import { setQuery, topicLink, useRoute, withQuery } from "../state/route";
import { Button, Segments } from "../ui/controls";
import { Loaded } from "../ui/Loaded";
import { Badge, Card, Note, Stat } from "../ui/panels";
import { type Column, Table } from "../ui/Table";
import { brokerList, isPartial, MEASURES, rate, RATE_COLUMNS } from "./rates";
import { TrafficPlots } from "./TrafficPlots";

const PERIODS = { "": "15 minutes", "1h": "Hour", "6h": "6 hours", "1d": "Day" };

/** Without `topic`, it shows all topics that the user may describe. */
export function TrafficView({ topic }: { topic?: string }) {
  const { period = "", broker } = useRoute().query;
  const path = topic ? `${topicPath(topic)}/traffic` : "traffic";
  const resource = useResource<Traffic>(withQuery(path, { from: `-${period || "15m"}`, broker }));
  return (
    <>
      <div class="row traffic-head">
        <div class="row">
          <h2>{broker ? `Broker ${broker}` : "All brokers"}</h2>
          {broker && (
            <Button kind="quiet" icon="close" onClick={() => setQuery({ broker: null })}>
              Show all brokers
            </Button>
          )}
        </div>
        <Segments label="Period" options={PERIODS} value={period} onValue={(next) => setQuery({ period: next })} />
      </div>
      <Loaded resource={resource}>
        {(traffic) => (
          <>
            <MissingBrokers traffic={traffic} broker={broker} />
            <dl class={topic ? "stats brief" : "stats"}>
              {MEASURES.map((measure) => (
                <Stat key={measure.name} label={measure.title} value={rate(traffic.current, measure)} />
              ))}
            </dl>
            <TrafficPlots samples={traffic.history} />
            <Brokers traffic={traffic} chosen={broker} />
            {!topic && <BusiestTopics topics={traffic.busiest_topics} broker={broker} />}
            <p class="muted small">
              In is what producers send, and out is what consumers receive. Replication does not count. Records out
              counts offsets, so it is too high where compaction has removed records.
            </p>
          </>
        )}
      </Loaded>
    </>
  );
}

function MissingBrokers({ traffic, broker }: { traffic: Traffic; broker?: string }) {
  const silent = traffic.freshness.silent_brokers.filter((id) => !broker || String(id) === broker);
  const missing = [...new Set([...silent, ...traffic.current.missing_brokers])].sort((a, b) => a - b);
  if (missing.length === 0) return null;
  return (
    <Note tone="warning">
      The traffic of {brokerList(missing)} is unknown{!broker && ", so the real rates may be higher"}. This happens if a
      broker has stopped or just started, or does not respond.
    </Note>
  );
}

function Brokers({ traffic, chosen }: { traffic: Traffic; chosen?: string }) {
  const choose = (id: number) => {
    setQuery({ broker: id });
    scrollTo(0, 0);
  };
  const state = ({ id, is_down, rates }: BrokerTraffic) => {
    if (is_down) return <Badge tone="critical">Down</Badge>;
    if (traffic.freshness.silent_brokers.includes(id)) return <Badge tone="warning">Not reporting</Badge>;
    return isPartial(rates) && <Badge>Measuring</Badge>;
  };
  const name: Column<BrokerTraffic> = {
    title: "Broker",
    kind: "name",
    cell: (each) => (
      <div class="row">
        <button type="button" class="choice" aria-pressed={String(each.id) === chosen} onClick={() => choose(each.id)}>
          Broker {each.id}
        </button>
        {state(each)}
      </div>
    ),
  };
  return (
    <div class="rates">
      <Card title="Brokers" about="Choose a broker to see its plots.">
        <Table label="Brokers" columns={[name, ...RATE_COLUMNS]} rows={traffic.brokers} rowKey={({ id }) => id} />
      </Card>
    </div>
  );
}

function BusiestTopics({ topics, broker }: { topics: TopicTraffic[]; broker?: string }) {
  const name: Column<TopicTraffic> = {
    title: "Topic",
    kind: "name",
    cell: ({ name }) => <a href={topicLink(name, "traffic", { broker })}>{name}</a>,
  };
  return (
    <div class="rates">
      <Card
        title={broker ? `Busiest topics on broker ${broker}` : "Busiest topics"}
        actions={<a href="#/topics?sort=bytes_in">Show all topics</a>}
      >
        {topics.length === 0 ? (
          <p class="empty">No traffic was measured in the last seconds.</p>
        ) : (
          <Table label="Busiest topics" columns={[name, ...RATE_COLUMNS]} rows={topics} rowKey={({ name }) => name} />
        )}
      </Card>
    </div>
  );
}
