// What the scan's form shows, and what the current scan uses. The latter is in the URL, except for a file of keys.
import { useLayoutEffect, useState } from "preact/hooks";
import { dayAfter } from "../format/time";
import { type Query, setQuery, useRoute, withQuery } from "../state/route";

const NAMES = [
  "key",
  "key_encoding",
  "header",
  "where",
  "filter",
  "field",
  "regex",
  "uncommitted",
  "partitions",
  "from",
  "to",
  "include_late",
] as const;

/** `key` and `header` have one entry per line. */
export type Values = Partial<Record<(typeof NAMES)[number], string>>;

export interface KeyFile {
  name: string;
  content: Blob;
}

export interface Criteria {
  values: Values;
  file?: KeyFile;
}

export function useCriteria() {
  const values = fromLink(useRoute().query);
  const [edits, setEdits] = useState<Values>({});
  const [shownFile, chooseFile] = useState<KeyFile>();
  const [file, setFile] = useState<KeyFile>();
  const text = withQuery("", values);
  useLayoutEffect(() => setEdits({}), [text]);
  const shown: Criteria = { values: { ...values, ...edits }, file: shownFile };
  return {
    applied: { values, file } satisfies Criteria,
    shown,
    edit: (changes: Values) => setEdits((old) => ({ ...old, ...changes })),
    chooseFile,
    /** Makes the scan use what the form shows. Returns `false` if it already does. */
    apply: () => {
      const next = trimmed(shown.values);
      setFile(shownFile);
      setQuery({ ...next, key_partition: null });
      return withQuery("", next) !== text || shownFile !== file;
    },
  };
}

export type CriteriaForm = ReturnType<typeof useCriteria>;

/** Returns the parameters of the API. A date as the end includes that day, while the API's end is exclusive. */
export function parameters(values: Values, isLive: boolean): Query {
  const { key, header, from, to = "", include_late, field, ...others } = trimmed(values);
  const exact = { key: key?.split("\n").filter(Boolean), header: header?.split("\n").filter(Boolean) };
  // The API's `field` would also move the conditions to the key.
  const place = { filter_in: others.filter && field };
  return { ...exact, ...others, ...place, ...(!isLive && { from, to: dayAfter(to) ?? to, include_late }) };
}

function trimmed(values: Values): Values {
  const { from, to, partitions } = values;
  return { ...values, from: from?.trim(), to: to?.trim(), partitions: partitions?.replaceAll(" ", "") };
}

/** In a link with `key_partition`, the filter is an exact key. */
function fromLink(query: Record<string, string>): Values {
  const values: Values = Object.fromEntries(NAMES.map((name) => [name, query[name]]));
  return query.key_partition === "true" ? { ...values, key: values.filter, filter: "", field: "" } : values;
}
