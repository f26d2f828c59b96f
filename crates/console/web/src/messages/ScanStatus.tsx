// The count and the progress of a scan or a live tail.
import type { Progress } from "../api/schema";
import { bytes, count, plural } from "../format/numbers";
import { Badge } from "../ui/panels";
import { hasReadAll, isRunning, type Scan } from "./useScan";

export function ScanStatus({ scan, isLive }: { scan: Scan; isLive: boolean }) {
  const { phase, found, messages, progress } = scan;
  const isBusy = isRunning(scan);
  const details = [
    found > messages.length && `showing the last ${count(messages.length)}`,
    progress?.omitted && `${count(progress.omitted)} left out to keep up`,
    progress?.total_offsets && scanned(progress),
  ];
  return (
    <div class="row small" role="status" aria-live={isBusy ? "off" : "polite"} aria-busy={isBusy && !isLive}>
      {isLive && phase === "running" && <Badge tone="ok">Live</Badge>}
      {phase === "cancelled" && <Badge>{isLive ? "Paused" : "Stopped"}</Badge>}
      {isBusy && !isLive && (
        <progress aria-label="Scan" max={progress?.total_offsets || 1} value={progress?.scanned_offsets ?? 0} />
      )}
      <strong>
        {plural(found, "message")}
        {!isLive && !hasReadAll(scan) && " so far"}
      </strong>
      {progress && progress.undecodable > 0 && <Badge tone="warning">{count(progress.undecodable)} not decoded</Badge>}
      <span class="muted">{details.filter(Boolean).join(" · ")}</span>
    </div>
  );
}

export const scanned = ({ scanned_offsets, total_offsets, scanned_bytes }: Progress) =>
  `scanned ${count(scanned_offsets)} of ${count(total_offsets)} offsets (${bytes(scanned_bytes)})`;
