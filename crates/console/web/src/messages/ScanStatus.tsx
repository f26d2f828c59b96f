// The progress of a scan or a live tail.
import { bytes, count, plural } from "../format/numbers";
import { Badge } from "../ui/panels";
import type { Scan } from "./useScan";

export function ScanStatus({ scan, isLive }: { scan: Scan; isLive: boolean }) {
  const { phase, found, messages, progress } = scan;
  const isRunning = phase === "starting" || phase === "running";
  const details = [
    found > messages.length && `showing the last ${messages.length}`,
    progress?.omitted && `${count(progress.omitted)} left out to keep up`,
    progress?.total_offsets &&
      `scanned ${count(progress.scanned_offsets)} of ${count(progress.total_offsets)} offsets (${bytes(progress.scanned_bytes)})`,
  ];
  return (
    <div class="row small" role="status" aria-live={isRunning ? "off" : "polite"} aria-busy={isRunning && !isLive}>
      {isLive && phase === "running" && <Badge tone="ok">Live</Badge>}
      {phase === "cancelled" && <Badge>Stopped</Badge>}
      {isRunning && !isLive && (
        <progress aria-label="Scan" max={progress?.total_offsets || 1} value={progress?.scanned_offsets ?? 0} />
      )}
      <strong>{plural(found, "message")}</strong>
      <span class="muted">{details.filter(Boolean).join(" · ")}</span>
    </div>
  );
}
