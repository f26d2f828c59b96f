// Light or dark: the system's preference, unless the user has chosen the other one.
import { Store } from "./store";

const KEY = "strandline.theme";
const system = matchMedia("(prefers-color-scheme: dark)");
export const darkTheme = new Store(system.matches);

export function startTheme() {
  const follow = () => {
    const chosen = withStorage((storage) => storage.getItem(KEY));
    apply(chosen ? chosen === "dark" : system.matches);
  };
  system.addEventListener("change", follow);
  follow();
}

export function toggleTheme() {
  const isDark = !darkTheme.value;
  apply(isDark);
  withStorage((storage) =>
    isDark === system.matches ? storage.removeItem(KEY) : storage.setItem(KEY, isDark ? "dark" : "light"),
  );
}

function apply(isDark: boolean) {
  document.documentElement.style.colorScheme = isDark ? "dark" : "light";
  darkTheme.set(isDark);
}

/** A browser's privacy settings can forbid storage. */
function withStorage<T>(action: (storage: Storage) => T): T | undefined {
  try {
    return action(localStorage);
  } catch {
    return undefined;
  }
}
