// The short confirmation after a change.
import { Store } from "./store";

export const toast = new Store("");
let timer: number | undefined;

export function announce(text: string) {
  toast.set(text);
  clearTimeout(timer);
  timer = setTimeout(() => toast.set(""), 6000);
}
