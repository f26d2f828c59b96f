// The bytes of a key or a value, and their hexadecimal form.
import type { Data } from "../api/schema";

const ROW_BYTES = 16;

export function decode(data: Data): Uint8Array<ArrayBuffer> {
  if (data.text != null) return new TextEncoder().encode(data.text);
  const binary = atob(data.base64 ?? "");
  return new Uint8Array(binary.length).map((_, index) => binary.charCodeAt(index));
}

export const hex = (bytes: Uint8Array) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ");

/** `base` is the position of the first byte in the whole value. */
export function hexDump(bytes: Uint8Array, base: number): string {
  const rows = [];
  for (let start = 0; start < bytes.length; start += ROW_BYTES) {
    const row = bytes.subarray(start, start + ROW_BYTES);
    const letters = String.fromCharCode(...row).replace(/[^ -~]/g, ".");
    rows.push(`${(base + start).toString(16).padStart(8, "0")}  ${hex(row).padEnd(3 * ROW_BYTES)} ${letters}`);
  }
  return rows.join("\n");
}
