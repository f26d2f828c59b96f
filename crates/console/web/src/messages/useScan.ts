// Runs a scan or a live tail, and keeps a bounded number of its messages.
import { useCallback, useLayoutEffect, useRef, useState } from "preact/hooks";
import { asApiError, lines } from "../api/client";
import type { End, Event, Message, Progress } from "../api/schema";
import { withQuery } from "../state/route";

const MAX_SCAN_ROWS = 500;
const MAX_TAIL_ROWS = 200;
const MAX_NOTICES = 5;
const PAINT_MS = 50;

export interface Scan {
  phase: "starting" | "running" | "cancelled" | "ended";
  messages: Message[];
  /** Includes the messages that no longer fit. */
  found: number;
  notices: string[];
  progress?: Progress;
  end?: End;
  error?: string;
}

const NEW: Scan = { phase: "starting", messages: [], found: 0, notices: [] };

/** A new `revision` starts the scan again. */
export function useScan(path: string, isLive: boolean, revision: number) {
  const [scan, setScan] = useState(NEW);
  const running = useRef<AbortController>(undefined);
  const origin = useRef(NEW);

  /** Continues after `earlier`, which is an ended scan or `NEW`. */
  const start = useCallback(
    (earlier: Scan) => {
      running.current?.abort();
      running.current = new AbortController();
      origin.current = earlier;
      void read(path, isLive, earlier, running.current.signal, setScan);
    },
    [path, isLive],
  );

  useLayoutEffect(() => {
    start(NEW);
    return () => running.current?.abort();
  }, [start, revision]);

  return {
    scan,
    restart: () => start(NEW),
    /** Continues at the cursor. Without one, it repeats the last request, and replaces that request's messages. */
    proceed: () => start(scan.end?.cursor ? scan : origin.current),
    cancel: () => {
      running.current?.abort();
      setScan((old) => ({ ...old, phase: "cancelled" }));
    },
  };
}

async function read(path: string, isLive: boolean, earlier: Scan, signal: AbortSignal, show: (scan: Scan) => void) {
  let scan: Scan = { ...NEW, messages: earlier.messages, found: earlier.found, notices: earlier.notices };
  let timer: number | undefined;
  const paint = () => {
    timer = undefined;
    if (!signal.aborted) show(scan);
  };
  paint();
  try {
    for await (const events of lines<Event>(withQuery(path, { cursor: earlier.end?.cursor }), signal)) {
      scan = events.reduce<Scan>((old, event) => apply(old, event, isLive), { ...scan, phase: "running" });
      timer ??= setTimeout(paint, PAINT_MS);
    }
    if (!scan.end) scan = { ...scan, error: "The connection ended early, so messages may be missing." };
  } catch (error) {
    if (!scan.end) scan = { ...scan, error: asApiError(error).message };
  }
  clearTimeout(timer);
  scan = { ...scan, phase: "ended" };
  paint();
}

function apply(scan: Scan, event: Event, isLive: boolean): Scan {
  if ("message" in event) {
    const messages = isLive
      ? [event.message, ...scan.messages].slice(0, MAX_TAIL_ROWS)
      : [...scan.messages, event.message].slice(-MAX_SCAN_ROWS);
    return { ...scan, messages, found: scan.found + 1 };
  }
  if ("notice" in event) return { ...scan, notices: [...scan.notices, event.notice].slice(-MAX_NOTICES) };
  return { ...scan, ...event };
}
