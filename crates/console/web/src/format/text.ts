// Makes the control characters of untrusted text visible.

/** Controls, bidirectional marks and characters without a width. The joiners stay, because scripts and emoji need them. */
export const HIDDEN = /((?!\u200c|\u200d)[\p{Cc}\p{Cf}\p{Zl}\p{Zp}])/gu;
const SHORT: Record<string, string> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

export const escaped = (character: string) => SHORT[character] ?? `\\u{${character.codePointAt(0)?.toString(16)}}`;
export const visible = (text: string) => text.replace(HIDDEN, escaped);

/** Turns a message of the API into a sentence. A leading name, such as `retention.ms`, keeps its case. */
export function sentence(message: string): string {
  const text = visible(message).replace(/^[a-z](?=[a-z]* )/, (first) => first.toUpperCase());
  return /[.?!]$/.test(text) ? text : `${text}.`;
}
