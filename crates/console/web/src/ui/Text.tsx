// Untrusted text, with its control characters as marked escapes.
import { escaped, HIDDEN } from "../format/text";

const MAX_MARKED_PARTS = 400;

export function Text({ value, isMultiline }: { value: string; isMultiline?: boolean }) {
  if (value === "") return <i class="muted">empty</i>;
  const parts = value.split(HIDDEN);
  const isEscape = (part: string, index: number) => index % 2 === 1 && !(isMultiline && "\n\t".includes(part));
  if (parts.length > MAX_MARKED_PARTS) {
    return <bdi dir="ltr">{parts.map((part, index) => (isEscape(part, index) ? escaped(part) : part)).join("")}</bdi>;
  }
  return (
    <bdi dir="ltr">
      {parts.map((part, index) => (isEscape(part, index) ? <span class="escape">{escaped(part)}</span> : part))}
    </bdi>
  );
}
