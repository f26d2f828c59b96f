// Runs a scan or a live tail, and keeps its messages. Only a tail drops old ones.
import { useCallback, useLayoutEffect, useRef, useState } from "preact/hooks";
import { asApiError, lines } from "../api/client";
import type { End, Event, Message, Progress } from "../api/schema";
import { withQuery } from "../state/route";

const MAX_TAIL_MESSAGES = 2000;
const MAX_NOTICES = 5;
const PAINT_MS = 50;

export interface Scan {
  phase: "starting" | "running" | "cancelled" | "ended";
  messages: Message[];
  /** Includes the messages that no longer fit. */
  found: number;
  /** A tail's highest offset in each partition. A resumed tail can repeat its last messages. */
  highest: Record<number, number>;
  notices: string[];
  /** Where a later request can continue. */
  cursor?: string;
  progress?: Progress;
  end?: End;
  error?: string;
}

interface Source {
  path: string;
  keyFile?: Blob;
  isLive: boolean;
}

const NEW: Scan = { phase: "starting", messages: [], found: 0, highest: {}, notices: [] };

export const isRunning = ({ phase }: Scan) => phase === "starting" || phase === "running";
export const hasReadAll = ({ end }: Scan) => end?.reason === "complete" || end?.reason === "incomplete";

/** A new `revision` starts the scan again. */
export function useScan({ path, keyFile, isLive }: Source, revision: number) {
  const [scan, setScan] = useState(NEW);
  const running = useRef<AbortController>(undefined);
  const origin = useRef(NEW);

  /** Continues after `earlier`, which is an ended scan or `NEW`. */
  const start = useCallback(
    (earlier: Scan) => {
      running.current?.abort();
      running.current = new AbortController();
      origin.current = earlier;
      void read({ path, keyFile, isLive }, earlier, running.current.signal, setScan);
    },
    [path, keyFile, isLive],
  );

  useLayoutEffect(() => {
    start(NEW);
    return () => running.current?.abort();
  }, [start, revision]);

  return {
    scan,
    restart: () => start(NEW),
    /** Continues at the cursor. Without one, it repeats the last request, and replaces that request's messages. */
    proceed: () => start(scan.cursor ? scan : origin.current),
    cancel: () => {
      running.current?.abort();
      setScan((old) => ({ ...old, phase: "cancelled" }));
    },
  };
}

async function read(source: Source, earlier: Scan, signal: AbortSignal, show: (scan: Scan) => void) {
  const { path, keyFile, isLive } = source;
  const { messages, found, highest, notices, cursor } = earlier;
  let scan: Scan = { ...NEW, messages, found, highest, notices, ...(isLive && { cursor, progress: earlier.progress }) };
  let timer: number | undefined;
  const paint = () => {
    timer = undefined;
    if (!signal.aborted) show(scan);
  };
  paint();
  try {
    for await (const group of lines(withQuery(path, { cursor }), signal, keyFile)) {
      const events = group.map((line) => JSON.parse(line) as Event);
      const arrived = events.flatMap((event) => ("message" in event ? [event.message] : []));
      if (arrived.length > 0) scan = isLive ? prepend(scan, arrived) : append(scan, arrived);
      const before = isLive ? earlier.progress : undefined;
      scan = events.reduce<Scan>((old, event) => apply(old, event, before), { ...scan, phase: "running" });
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

function append(scan: Scan, arrived: Message[]): Scan {
  return { ...scan, messages: [...scan.messages, ...arrived], found: scan.found + arrived.length };
}

function prepend(scan: Scan, arrived: Message[]): Scan {
  const fresh = arrived.filter(({ partition, offset }) => offset > (scan.highest[partition] ?? -1));
  return {
    ...scan,
    highest: { ...scan.highest, ...Object.fromEntries(fresh.map(({ partition, offset }) => [partition, offset])) },
    messages: [...fresh.toReversed(), ...scan.messages].slice(0, MAX_TAIL_MESSAGES),
    found: scan.found + fresh.length,
  };
}

/** `before` is the progress of a tail before its pause. */
function apply(scan: Scan, event: Event, before?: Progress): Scan {
  if ("notice" in event && !scan.notices.includes(event.notice)) {
    return { ...scan, notices: [...scan.notices, event.notice].slice(-MAX_NOTICES) };
  }
  if ("progress" in event) {
    const omitted = event.progress.omitted + (before?.omitted ?? 0);
    const undecodable = event.progress.undecodable + (before?.undecodable ?? 0);
    const cursor = event.progress.cursor ?? scan.cursor;
    return { ...scan, cursor, progress: { ...event.progress, omitted, undecodable } };
  }
  return "end" in event ? { ...scan, end: event.end, cursor: event.end.cursor ?? scan.cursor } : scan;
}
