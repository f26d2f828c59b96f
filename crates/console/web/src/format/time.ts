// Times and durations as text. All times are in UTC, as in the command line.
import { count, type Maybe, UNKNOWN } from "./numbers";

export const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;
export const DAY_MS = 24 * HOUR_MS;
const YEAR_10000_MS = 253_402_300_800_000;
const LENGTHS = { day: 10, minute: 16, second: 19, ms: 23 };

/** Producers may choose any timestamp, including those that `Date` rejects. */
export const isDate = (ms: number) => ms >= 0 && ms < YEAR_10000_MS;

export function time(ms: Maybe, precision: keyof typeof LENGTHS = "second", zone = " UTC"): string {
  if (ms == null) return UNKNOWN;
  if (ms === -1) return "no timestamp";
  if (!isDate(ms)) return `${Number.isSafeInteger(ms) ? ms : ms.toExponential(3)} ms`;
  return new Date(ms).toISOString().slice(0, LENGTHS[precision]).replace("T", " ") + zone;
}

export function duration(ms: Maybe): string {
  if (ms == null) return UNKNOWN;
  if (ms <= 0) return "0 s";
  if (ms < 1000) return `${Math.round(ms)} ms`;
  const [size, unit] =
    ms < MINUTE_MS
      ? [1000, "s"]
      : ms < HOUR_MS
        ? [MINUTE_MS, "min"]
        : ms < 2 * DAY_MS
          ? [HOUR_MS, "h"]
          : [DAY_MS, "days"];
  const scaled = ms / size;
  return `${scaled < 10 ? Number(scaled.toFixed(1)) : count(scaled)} ${unit}`;
}

/** Returns the next day's date if the text is a valid date without a time. */
export function dayAfter(text: string): string | undefined {
  const parts = /^(?:[se]?@)?(\d{4})[-/](\d\d?)[-/](\d\d?) *(?:UTC|GMT)?$/i.exec(text);
  if (!parts) return undefined;
  const [year, month, day] = [Number(parts[1]), Number(parts[2]) - 1, Number(parts[3])];
  const date = new Date(Date.UTC(year, month, day));
  const next = date.getTime() + DAY_MS;
  if (date.getUTCMonth() !== month || !isDate(next)) return undefined;
  return time(next, "day", "");
}
