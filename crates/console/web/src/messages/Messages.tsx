// A topic's messages: a scan of both tiers, or a live tail.
import { useState } from "preact/hooks";
import { topicPath } from "../api/client";
import { plural } from "../format/numbers";
import { sentence } from "../format/text";
import { setQuery, useRoute, withQuery } from "../state/route";
import { useStore } from "../state/store";
import { NoRecords } from "../topics/summary";
import { Button, Segments } from "../ui/controls";
import { Failure } from "../ui/Loaded";
import { Empty, Note } from "../ui/panels";
import { ExportButton } from "./ExportButton";
import { MessageDrawer } from "./MessageDrawer";
import { MessageTable } from "./MessageTable";
import { ScanForm } from "./ScanForm";
import { ScanStatus } from "./ScanStatus";
import { sentRecords } from "./SendMessage";
import { parameters, useCriteria } from "./useCriteria";
import { hasReadAll, isRunning, type Scan, useScan } from "./useScan";

const ORDERS = { newest: "Newest first", oldest: "Oldest first", live: "Live tail" };

export function Messages({ topic }: { topic: string }) {
  const { order: chosenOrder, message } = useRoute().query;
  const form = useCriteria();
  const { values, file } = form.applied;
  // With a start, the user wants the records that follow it.
  const defaultOrder = values.from ? "oldest" : "newest";
  const order = chosenOrder || defaultOrder;
  const isLive = order === "live";
  const route = isLive ? "tail" : file ? "search" : "messages";
  const query = { ...parameters(values, isLive), newest_first: order === "newest" };
  const source = { path: withQuery(`${topicPath(topic)}/${route}`, query), keyFile: file?.content, isLive };
  const sent = useStore(sentRecords);
  const { scan, restart, proceed, cancel } = useScan(source, isLive ? 0 : sent);
  const [exportError, setExportError] = useState<string>();
  const isBusy = isRunning(scan);
  const isAtEnd = hasReadAll(scan);
  const isRetry = !isLive && !isAtEnd && !scan.cursor;
  const isPartial = scan.notices.length > 0 || scan.end?.reason === "incomplete";
  const isNarrowed = file || Object.values(values).some(Boolean);
  return (
    <>
      <ScanForm form={form} isLive={isLive} onRepeat={restart} />
      <Failure message={exportError} />
      <div class="card messages">
        <header>
          <div class="row">
            <Segments
              label="Order"
              options={ORDERS}
              value={order}
              onValue={(next) => setQuery({ order: next === defaultOrder ? null : next })}
            />
            <ScanStatus scan={scan} isLive={isLive} />
          </div>
          <div class="row">
            {isLive && !isBusy && <Button onClick={restart}>Start again</Button>}
            <Button icon={isBusy ? "stop" : "play"} onClick={isBusy ? cancel : isLive || isRetry ? proceed : restart}>
              {isLive ? (isBusy ? "Pause" : "Resume") : isBusy ? "Stop" : isRetry ? "Start again" : "Refresh"}
            </Button>
            {!isLive && <ExportButton topic={topic} form={form} onError={setExportError} />}
          </div>
        </header>
        <ScanNotes scan={scan} />
        {scan.found === 0 && isBusy && !isLive && <p class="empty loading">The broker is searching…</p>}
        {scan.found > 0 && <MessageTable messages={scan.messages} isLive={isLive} />}
        {scan.found === 0 && isLive && scan.phase === "running" && (
          <Empty icon="health" title="Waiting for new messages" />
        )}
        {scan.found === 0 &&
          isAtEnd &&
          (isNarrowed || isPartial || scan.progress?.total_offsets ? (
            <Empty icon="search" title={isPartial ? "No match was found" : "No message matches"}>
              <p>{isPartial ? "The search is incomplete: see above." : "The broker has searched the whole range."}</p>
            </Empty>
          ) : (
            <NoRecords topic={topic} />
          ))}
        {!isLive && (scan.found > 0 || scan.cursor) && (
          <div class="card-foot">
            <span>{isAtEnd && !isPartial ? "End of the range." : "The range may have more messages."}</span>
            <Button isDisabled={isBusy || isAtEnd} onClick={proceed}>
              Load more
            </Button>
          </div>
        )}
      </div>
      {message && <MessageDrawer key={message} topic={topic} id={message} listed={scan.messages} />}
    </>
  );
}

function ScanNotes({ scan }: { scan: Scan }) {
  const { end, progress } = scan;
  return (
    <>
      <Failure message={scan.error} />
      {end?.reason === "failed" && end.detail && <Note tone="critical">{sentence(end.detail)}</Note>}
      {end?.reason === "stopped" && end.detail && <Note tone="info">{sentence(end.detail)}</Note>}
      {end?.reason === "incomplete" && (
        <Note tone="warning">
          This search is incomplete: {plural(progress?.undecodable ?? 0, "record")} could not be decoded.
        </Note>
      )}
      {isRunning(scan) && progress?.waiting && <Note tone="warning">Waiting: {sentence(progress.waiting)}</Note>}
      {scan.notices.map((notice) => (
        <Note tone="warning">{sentence(notice)}</Note>
      ))}
      {progress?.hint && <Note tone="info">{sentence(progress.hint)}</Note>}
    </>
  );
}
