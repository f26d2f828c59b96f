// The states of a resource: loading, failed, incomplete and loaded.
import type { ComponentChildren } from "preact";
import type { Freshness } from "../api/schema";
import type { Resource } from "../api/useResource";
import { sentence } from "../format/text";
import { Note } from "./panels";

export function Loaded<T>({ resource, children }: { resource: Resource<T>; children: (data: T) => ComponentChildren }) {
  const { data, error, isPending } = resource;
  if (data !== undefined)
    return (
      <div class="loaded" aria-busy={isPending}>
        {children(data)}
      </div>
    );
  if (error)
    return (
      <Note tone="critical">
        {sentence(error.message)} {error.isTemporary && "Retrying…"}
      </Note>
    );
  return (
    <div class="empty loading" role="status" aria-busy="true">
      Loading…
    </div>
  );
}

/** An error at the end of a long dialog, or above a long table, would go unnoticed. */
const reveal = (element: Element | null) =>
  void requestAnimationFrame(() => element?.scrollIntoView({ block: "nearest" }));

export function Failure({ message }: { message?: string | null }) {
  return message ? (
    <div ref={reveal} class="failure">
      <Note tone="critical">{sentence(message)}</Note>
    </div>
  ) : null;
}

export function SilentBrokers({ freshness }: { freshness?: Freshness }) {
  const silent = freshness?.silent_brokers ?? [];
  if (silent.length === 0) return null;
  return (
    <Note tone="warning">
      {silent.length === 1 ? "Broker" : "Brokers"} {silent.join(", ")} did not report, so some groups, sizes and lags
      may be missing.
    </Note>
  );
}
