// Loads a resource, and polls it while the tab is visible.
import { useEffect, useState } from "preact/hooks";
import { Store, useStore } from "../state/store";
import { type ApiError, asApiError, get } from "./client";

const TIMEOUT_MS = 20_000;
const RETRY_MS = 2000;

export interface Resource<T> {
  data?: T;
  error?: ApiError;
  /** Whether `data` still belongs to the previous search, order or page. */
  isPending?: boolean;
}

interface Outage {
  message: string;
  loadedMs: number;
}

/** The resources on the screen whose update has failed. */
export const outages = new Store<Outage[]>([]);
const revision = new Store(0);

/** Reloads everything on the screen. */
export const refresh = () => revision.set(revision.value + 1);

/** An interval of 0 loads once. Give the component a `key` if a new path means another subject. */
export function useResource<T>(path: string | null, intervalMs = 3000): Resource<T> {
  const [state, setState] = useState<Resource<T> & { path?: string; loadedMs?: number }>({});
  const current = useStore(revision);

  useEffect(() => {
    if (path == null) return;
    const controller = new AbortController();
    const { signal } = controller;
    let timer: number | undefined;
    const poll = () => {
      if (document.hidden) document.addEventListener("visibilitychange", poll, { once: true, signal });
      else void load();
    };
    const load = async () => {
      let delayMs = intervalMs;
      try {
        const data = await get<T>(path, AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]));
        if (signal.aborted) return;
        setState({ path, data, loadedMs: Date.now() });
      } catch (thrown) {
        if (signal.aborted) return;
        const error = asApiError(thrown);
        if (error.isTemporary) delayMs = RETRY_MS;
        setState((old) => (error.isTemporary && old.path === path ? { ...old, error } : { path, error }));
      }
      if (delayMs) timer = setTimeout(poll, delayMs);
    };
    void load();
    return () => {
      controller.abort();
      clearTimeout(timer);
    };
  }, [path, intervalMs, current]);

  const message = state.error?.message;
  const { loadedMs } = state;
  useEffect(() => {
    if (!message || !loadedMs) return;
    const outage = { message, loadedMs };
    outages.set([...outages.value, outage]);
    return () => outages.set(outages.value.filter((each) => each !== outage));
  }, [message, loadedMs]);

  return { ...state, isPending: state.path !== path };
}
