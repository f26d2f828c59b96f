// Buttons and form fields.
import type { InputHTMLAttributes, RenderableProps } from "preact";
import { useId, useState } from "preact/hooks";
import { useSession } from "../state/session";
import { Icon, type IconName } from "./Icon";
import { Text } from "./Text";

type ButtonProps = RenderableProps<{
  onClick: () => void;
  icon?: IconName;
  kind?: "primary" | "quiet";
  label?: string;
  /** A disabled button keeps the focus. */
  isDisabled?: boolean;
  describedBy?: string;
}>;

export function Button({ onClick, icon, kind, label, isDisabled, describedBy, children }: ButtonProps) {
  return (
    <button
      type="button"
      class={`button ${kind ?? ""}`}
      aria-label={label}
      aria-disabled={isDisabled}
      aria-describedby={describedBy}
      onClick={() => isDisabled || onClick()}
    >
      {icon && <Icon name={icon} />}
      {children}
    </button>
  );
}

export function useRefusal(needs: string): string {
  return useSession().is_read_only ? "The console is read-only." : `This needs ${needs}.`;
}

/** A button that changes the cluster. If that is forbidden, it says why. */
export function ChangeButton({ may, needs, ...button }: ButtonProps & { may: boolean; needs: string }) {
  const id = useId();
  const refusal = useRefusal(needs);
  if (may) return <Button {...button} />;
  return (
    <span class="refused">
      <Button {...button} kind={undefined} icon="lock" isDisabled describedBy={id} />
      <span role="tooltip" id={id}>
        {refusal}
      </span>
    </span>
  );
}

interface Control<T> {
  label: string;
  value: T;
  onValue: (value: T) => void;
}

export function Field({
  label,
  hint,
  onValue,
  ...input
}: Control<string> & { hint?: string } & InputHTMLAttributes<HTMLInputElement>) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <input
        id={id}
        autocomplete="off"
        autocapitalize="off"
        spellcheck={false}
        aria-describedby={hint && `${id}-hint`}
        onInput={(event) => onValue(event.currentTarget.value)}
        {...input}
      />
      {hint && (
        <p id={`${id}-hint`} class="muted small">
          {hint}
        </p>
      )}
    </div>
  );
}

export function TextArea({ label, hint, value, onValue }: Control<string> & { hint: string }) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <textarea
        id={id}
        rows={6}
        autocapitalize="off"
        spellcheck={false}
        aria-describedby={`${id}-hint`}
        value={value}
        onInput={(event) => onValue(event.currentTarget.value)}
      />
      <p id={`${id}-hint`} class="muted small">
        {hint}
      </p>
    </div>
  );
}

type Choice = Control<string> & { options: Record<string, string> };

export function Select({ label, value, onValue, options }: Choice) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <select id={id} value={value} onChange={(event) => onValue(event.currentTarget.value)}>
        {Object.entries(options).map(([key, text]) => (
          <option key={key} value={key}>
            {text}
          </option>
        ))}
      </select>
    </div>
  );
}

export function Segments({ label, value, onValue, options }: Choice) {
  return (
    <div class="segments" role="group" aria-label={label}>
      {Object.entries(options).map(([key, text]) => (
        <button key={key} type="button" aria-pressed={key === value} onClick={() => onValue(key)}>
          {text}
        </button>
      ))}
    </div>
  );
}

export function Check({ label, value, onValue }: Control<boolean>) {
  return (
    <label class="check">
      <input type="checkbox" checked={value} onChange={(event) => onValue(event.currentTarget.checked)} />
      {label}
    </label>
  );
}

/** Browsers offer the clipboard only over HTTPS and on loopback. */
export function Copy({ text, label = "Copy" }: { text: string; label?: string }) {
  const [outcome, setOutcome] = useState("");
  if (!isSecureContext) return null;
  const show = (result: string) => {
    setOutcome(result);
    setTimeout(() => setOutcome(""), 2000);
  };
  const copy = () =>
    void navigator.clipboard.writeText(text).then(
      () => show("Copied"),
      () => show("Not copied"),
    );
  return (
    <Button kind="quiet" icon="copy" onClick={copy}>
      {outcome || label}
    </Button>
  );
}

export function Command({ text }: { text: string }) {
  return (
    <div class="command">
      <code>
        <Text value={text} />
      </code>
      <Copy text={text} />
    </div>
  );
}
