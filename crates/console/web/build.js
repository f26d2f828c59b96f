// Builds dist/ from src/. With --check, it only compares dist/ with a fresh build.
import { build } from "esbuild";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename } from "node:path";
import { argv, exit, stderr, stdout } from "node:process";

const MAX_BYTES = 220_000;

function fail(message) {
  stderr.write(`${message}\n`);
  exit(1);
}

const licence = (name) => `/*! ${name}\n${readFileSync(`node_modules/${name}/LICENSE`, "utf8").trim()}\n*/`;
const { dependencies } = JSON.parse(readFileSync("package.json", "utf8"));
const { outputFiles } = await build({
  entryPoints: { app: "src/main.tsx" },
  outdir: "dist",
  bundle: true,
  minify: true,
  format: "esm",
  target: ["chrome123", "firefox124", "safari17.5"],
  footer: { js: Object.keys(dependencies).map(licence).join("\n"), css: licence("uplot") },
  write: false,
});
const files = new Map([
  ...outputFiles.map((file) => [basename(file.path), file.contents]),
  ...["index.html", "icon.svg"].map((name) => [name, readFileSync(`src/${name}`)]),
]);
const bytes = [...files.values()].reduce((sum, contents) => sum + contents.length, 0);
if (bytes > MAX_BYTES) fail(`the console has ${bytes} bytes, and the limit is ${MAX_BYTES}`);

if (argv.includes("--check")) {
  const stored = new Map(readdirSync("dist").map((name) => [name, readFileSync(`dist/${name}`)]));
  for (const name of [...files.keys(), ...stored.keys()]) {
    if (!files.has(name) || !stored.get(name)?.equals(files.get(name))) {
      fail(`dist/${name} does not match the sources: run "npm run build" in crates/console/web`);
    }
  }
} else {
  mkdirSync("dist", { recursive: true });
  for (const [name, contents] of files) writeFileSync(`dist/${name}`, contents);
}
stdout.write(`dist/ has ${bytes} bytes\n`);
