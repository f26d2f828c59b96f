// Hands files to the browser's downloads.

/** An empty name leaves the choice to the server. */
export function download(href: string, name: string) {
  Object.assign(document.createElement("a"), { href, download: name }).click();
}

export function save(parts: BlobPart[], name: string) {
  const href = URL.createObjectURL(new Blob(parts, { type: "application/octet-stream" }));
  download(href, name);
  setTimeout(() => URL.revokeObjectURL(href), 10_000);
}
