// Exports what the scan's form shows, and asks first if the file may lack records.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { API, ApiError, asApiError, lines, request, topicPath } from "../api/client";
import type { Event, Progress } from "../api/schema";
import { sentence } from "../format/text";
import { withQuery } from "../state/route";
import { Button } from "../ui/controls";
import { FormDialog } from "../ui/Dialog";
import { Note } from "../ui/panels";
import { download, save } from "./files";
import { scanned } from "./ScanStatus";
import { type Criteria, type CriteriaForm, parameters } from "./useCriteria";

/** The line of a record starts with its topic. */
const EVENT = /^\{"(progress|notice|end)"/;

/** An export that is ready for its download. */
interface Prepared {
  doubts: string[];
  finish: () => void;
}

interface Props {
  topic: string;
  form: CriteriaForm;
  onError: (message?: string) => void;
}

export function ExportButton({ topic, form, onError }: Props) {
  const [running, setRunning] = useState<{ progress?: Progress }>();
  const [doubtful, setDoubtful] = useState<Prepared>();
  const controller = useRef<AbortController>(undefined);
  useLayoutEffect(() => () => controller.current?.abort(), []);
  const start = async () => {
    const { signal } = (controller.current = new AbortController());
    form.apply();
    onError();
    setRunning({});
    try {
      const prepared = await prepare(topic, form.shown, signal, (progress) => setRunning({ progress }));
      if (prepared.doubts.length > 0) setDoubtful(prepared);
      else prepared.finish();
    } catch (error) {
      if (!signal.aborted) onError(asApiError(error).message);
    }
    setRunning(undefined);
  };
  const exportAnyway = () => {
    doubtful?.finish();
    return Promise.resolve("Started an incomplete export.");
  };
  return (
    <>
      {running?.progress && <span class="muted small">Export: {scanned(running.progress)}</span>}
      <Button
        icon={running ? "stop" : "download"}
        onClick={() => void (running ? controller.current?.abort() : start())}
      >
        {running ? "Cancel the export" : "Export"}
      </Button>
      {doubtful && (
        <FormDialog
          title="This export may be incomplete"
          action="Export anyway"
          onSubmit={exportAnyway}
          onClose={() => setDoubtful(undefined)}
        >
          {doubtful.doubts.map((doubt) => (
            <Note tone="warning">{sentence(doubt)}</Note>
          ))}
        </FormDialog>
      )}
    </>
  );
}

async function prepare(
  topic: string,
  { values, file }: Criteria,
  signal: AbortSignal,
  onProgress: (progress: Progress) => void,
): Promise<Prepared> {
  const path = withQuery(`${topicPath(topic)}/export`, parameters(values, false));
  if (!file && !values.where && !values.filter) {
    // A download cannot show a refusal or a doubt, so a dry run comes first.
    const why = (await request(withQuery(path, { dry_run: true }), { signal })).headers.get("Strandline-Incomplete");
    return { doubts: why ? [why] : [], finish: () => download(API + path, "") };
  }
  // A link cannot send a file, and only the export's end knows of undecodable records.
  const parts: Blob[] = [];
  const doubts: string[] = [];
  for await (const group of lines(withQuery(path, { events: true }), signal, file?.content)) {
    const records = group.filter((line) => !EVENT.test(line));
    if (records.length > 0) parts.push(new Blob([records.join("\n"), "\n"]));
    for (const event of group.filter((line) => EVENT.test(line)).map((line) => JSON.parse(line) as Event)) {
      if ("progress" in event) onProgress(event.progress);
      if ("notice" in event) doubts.push(event.notice);
      if (!("end" in event)) continue;
      const { reason, detail } = event.end;
      if (reason === "failed" || reason === "stopped") throw new ApiError(0, `the export has failed: ${detail}`);
      if (detail) doubts.push(detail.replace(/:.*/s, ""));
      const name = `${topic}${doubts.length > 0 ? ".incomplete" : ""}.jsonl`;
      return { doubts, finish: () => save(parts, name) };
    }
  }
  throw new ApiError(0, "The connection ended before the export was complete.");
}
