// Chooses round times for the labels of an axis.
import { DAY_MS, HOUR_MS, MINUTE_MS, time } from "./time";

const MONTH_MS = 30 * DAY_MS;
const STEPS_MS = [
  ...[1000, MINUTE_MS].flatMap((unit) => [1, 2, 5, 10, 15, 30].map((each) => each * unit)),
  ...[1, 2, 3, 6, 12].map((each) => each * HOUR_MS),
  ...[1, 2, 4, 7, 14].map((each) => each * DAY_MS),
];
const dayName = new Intl.DateTimeFormat("en-US", { month: "short", day: "numeric", timeZone: "UTC" });

/** Returns about `most` times, or fewer. */
export function ticks(fromMs: number, toMs: number, most: number): number[] {
  const leastMs = (toMs - fromMs) / Math.max(most, 1);
  const stepMs = STEPS_MS.find((each) => each >= leastMs);
  const months = [1, 2, 3, 6].find((each) => each * MONTH_MS >= leastMs) ?? 12 * Math.ceil(leastMs / MONTH_MS / 12);
  const year = new Date(fromMs).getUTCFullYear();
  const at = (index: number) =>
    stepMs ? (Math.floor(fromMs / stepMs) + index) * stepMs : Date.UTC(year, index * months);
  return Array.from({ length: most + 13 }, (_, index) => at(index)).filter((ms) => ms >= fromMs && ms <= toMs);
}

export function tickLabel(ms: number, spanMs: number): string {
  if (spanMs > 365 * DAY_MS) return time(ms, "day", "").slice(0, 7);
  if (ms % DAY_MS === 0) return dayName.format(ms);
  return time(ms, spanMs < 5 * MINUTE_MS || ms % MINUTE_MS ? "second" : "minute", "").slice(11);
}
