// The sign-in with a Kafka user's password or an OAuth token.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { send } from "../api/client";
import type { Credentials, LoginMethod } from "../api/schema";
import { useAction } from "../api/useAction";
import { refresh } from "../api/useResource";
import { Field, Segments } from "../ui/controls";
import { Failure } from "../ui/Loaded";
import { Note } from "../ui/panels";

export function SignIn({ methods, hasExpired }: { methods: LoginMethod[]; hasExpired: boolean }) {
  const typed = methods.filter((each) => each !== "certificate");
  const [method, setMethod] = useState<string | undefined>(typed[0]);
  const [username, setUsername] = useState("");
  const [password, setPassword] = useState("");
  const [token, setToken] = useState("");
  const { run, isBusy, error } = useAction();
  const form = useRef<HTMLFormElement>(null);
  useLayoutEffect(() => {
    document.title = "Sign in · Strandline";
    form.current?.querySelector("input")?.focus();
  }, []);
  const submit = (event: Event) => {
    event.preventDefault();
    const credentials: Credentials = method === "token" ? { token: token.trim() } : { username, password };
    run(() => send("POST", "session", credentials).then(refresh));
  };
  return (
    <form ref={form} class="card stack" onSubmit={submit}>
      <img src="assets/icon.svg" alt="" />
      <div>
        <h1>Sign in to Strandline</h1>
        <p class="muted">Use your Kafka login. Its ACLs also apply here.</p>
      </div>
      {hasExpired && <Note tone="info">Your sign-in has ended. Sign in again to continue.</Note>}
      {!isSecureContext && (
        <Note tone="warning">
          This connection is not encrypted, so your credentials can be read on the network. Use HTTPS.
        </Note>
      )}
      {typed.length > 1 && (
        <Segments
          label="Way to sign in"
          value={method ?? ""}
          onValue={setMethod}
          options={{ password: "Password", token: "OAuth token" }}
        />
      )}
      {method === "password" && (
        <>
          <Field label="User name" required autocomplete="username" value={username} onValue={setUsername} />
          <Field
            label="Password"
            required
            type="password"
            autocomplete="current-password"
            value={password}
            onValue={setPassword}
          />
        </>
      )}
      {method === "token" && <Field label="Token" required type="password" value={token} onValue={setToken} />}
      <Failure message={error} />
      {method && (
        <button class="button primary" aria-disabled={isBusy}>
          Sign in
        </button>
      )}
      {methods.includes("certificate") && (
        <p class="muted">To use a client certificate, add it to your browser and open this page again.</p>
      )}
    </form>
  );
}
