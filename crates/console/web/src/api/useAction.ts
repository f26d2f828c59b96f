// Runs one action of the user at a time, and keeps its error.
import { useState } from "preact/hooks";
import { asApiError } from "./client";

export function useAction() {
  const [state, setState] = useState<{ isBusy?: boolean; error?: string }>({});
  const run = (action: () => Promise<void>) => {
    if (state.isBusy) return;
    setState({ isBusy: true });
    action().then(
      () => setState({}),
      (error: unknown) => setState({ error: asApiError(error).message }),
    );
  };
  return { ...state, run };
}
