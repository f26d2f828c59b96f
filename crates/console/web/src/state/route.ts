// The screen and its state, both in the URL's fragment.
import { Store, useStore } from "./store";

export type Query = Record<string, string | string[] | number | boolean | null | undefined>;

const route = new Store(parse());
addEventListener("hashchange", () => route.set(parse()));

export const useRoute = () => useStore(route);
export const topicLink = (name: string, tab = "", query: Query = {}) =>
  withQuery(`#/topics/${encodeURIComponent(name)}${tab && `/${tab}`}`, query);
export const groupLink = (name: string) => `#/group?name=${encodeURIComponent(name)}`;

export function navigate(link: string) {
  location.hash = link;
}

/** Changes some parameters of the current screen, without a new entry in the browser's history. */
export function setQuery(changes: Query) {
  const { path, query } = parse();
  history.replaceState(null, "", withQuery(`#/${path.join("/")}`, { ...query, ...changes }));
  route.set(parse());
}

/** Leaves out empty and false parameters, and repeats those with a list. */
export function withQuery(path: string, query: Query): string {
  const given = Object.entries(query).filter(([, value]) => value || value === 0);
  const pairs = given.flatMap(([name, value]) => [value].flat().map((each) => [name, String(each)]));
  const text = new URLSearchParams(pairs).toString();
  return text ? `${path}${path.includes("?") ? "&" : "?"}${text}` : path;
}

/** The path needs no decoding, because topic names have no special characters. */
function parse(): { path: string[]; query: Record<string, string> } {
  const [path = "", ...rest] = location.hash.slice(1).split("?");
  return { path: path.split("/").filter(Boolean), query: Object.fromEntries(new URLSearchParams(rest.join("?"))) };
}
