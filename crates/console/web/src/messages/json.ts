// Indents JSON token by token. Parsing and printing it would round big numbers and drop duplicate keys.
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:]+/g;
const MAX_LENGTH = 2_000_000;
const MAX_INDENT = 20;
const MAX_TOKEN_LENGTH = 500;

export interface Token {
  text: string;
  kind?: "json-key" | "json-string" | "json-literal";
}

/** Returns nothing if the text is not JSON, or is too long to format. */
export function jsonTokens(text: string): Token[] | undefined {
  if (text.length > MAX_LENGTH) return undefined;
  try {
    JSON.parse(text);
  } catch {
    return undefined;
  }
  let depth = 0;
  const newLine = (change: number) => `\n${"  ".repeat(Math.min((depth += change), MAX_INDENT))}`;
  return Array.from(text.match(TOKEN) ?? []).flatMap((token, index, all): Token | Token[] => {
    if (token === "{" || token === "[") return { text: token + newLine(1) };
    if (token === "}" || token === "]") return { text: newLine(-1) + token };
    if (token === ",") return { text: token + newLine(0) };
    if (token === ":") return { text: ": " };
    const kind = all[index + 1] === ":" ? "json-key" : token.startsWith('"') ? "json-string" : "json-literal";
    return pieces(token, MAX_TOKEN_LENGTH).map((piece) => ({ text: piece, kind }));
  });
}

/** Splits text without splitting a character. */
export function pieces(text: string, length: number): string[] {
  return text.length <= length ? [text] : (text.match(new RegExp(`.{1,${length}}`, "gsu")) ?? []);
}

/** Groups tokens into pages of about `length` characters. */
export function tokenPages(tokens: Token[], length: number): Token[][] {
  const pages: Token[][] = [];
  let used = 0;
  for (const token of tokens) {
    (pages[Math.floor(used / length)] ??= []).push(token);
    used += token.text.length;
  }
  return pages;
}
