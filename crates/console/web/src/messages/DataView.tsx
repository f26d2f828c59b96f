// A key or a value as JSON, text or hex. A large one is shown in parts.
import { useMemo, useState } from "preact/hooks";
import type { Data } from "../api/schema";
import { bytes, count } from "../format/numbers";
import { Button, Copy, Segments } from "../ui/controls";
import { Card } from "../ui/panels";
import { Text } from "../ui/Text";
import { decode, hexDump } from "./bytes";
import { save } from "./files";
import { jsonTokens, pieces, type Token, tokenPages } from "./json";

const PART_LENGTH = 16_384;

export function DataView({ title, data, file }: { title: string; data: Data | null | undefined; file: string }) {
  if (data?.bytes) return <Content title={title} data={data} file={file} />;
  return <Card title={title} actions={<i class="muted">{data ? "empty" : "null"}</i>} />;
}

function Content({ title, data, file }: { title: string; data: Data; file: string }) {
  const readable = data.decoded ?? data.text;
  const { raw, json, text } = useMemo(() => {
    const raw = decode(data);
    const tokens = jsonTokens(readable ?? "");
    const text = pieces(readable ?? new TextDecoder().decode(raw), PART_LENGTH).map((text): Token[] => [{ text }]);
    return { raw, text, json: tokens && tokenPages(tokens, PART_LENGTH) };
  }, [data, readable]);
  const [{ view, part }, setShown] = useState({ view: json ? "json" : readable == null ? "hex" : "text", part: 0 });
  const pages = (view === "json" && json) || text;
  const parts = view === "hex" ? Math.ceil(raw.length / PART_LENGTH) : pages.length;
  const isWhole = raw.length === data.bytes;
  const start = part * PART_LENGTH;
  return (
    <Card
      title={title}
      about={`${isWhole ? "" : `The first ${bytes(raw.length)} of `}${bytes(data.bytes)}${data.decoded != null ? ", decoded with its schema" : data.text == null ? ", not UTF-8" : ""}`}
      actions={
        <>
          {isWhole && readable != null && <Copy text={readable} />}
          <Button kind="quiet" icon="download" onClick={() => save([raw], isWhole ? file : `${file}.incomplete`)}>
            {isWhole ? "Save" : "Save this part"}
          </Button>
          <Segments
            label={`${title} format`}
            options={{ ...(json && { json: "JSON" }), text: "Text", hex: "Hex" }}
            value={view}
            onValue={(next) => setShown({ view: next, part: 0 })}
          />
        </>
      }
    >
      <pre key={`${view}${part}`} class={view} tabIndex={0}>
        {view === "hex"
          ? hexDump(raw.subarray(start, start + PART_LENGTH), start)
          : pages[part]?.map((token) => (
              <span class={token.kind}>
                <Text value={token.text} isMultiline />
              </span>
            ))}
      </pre>
      {data.decode_error && (
        <div class="card-foot">
          <span>
            Not decoded: <Text value={data.decode_error} />
          </span>
        </div>
      )}
      {parts > 1 && (
        <div class="card-foot">
          <span role="status">
            Part {count(part + 1)} of {count(parts)}
          </span>
          <div class="row">
            <Button isDisabled={part === 0} onClick={() => setShown({ view, part: part - 1 })}>
              Previous
            </Button>
            <Button isDisabled={part === parts - 1} onClick={() => setShown({ view, part: part + 1 })}>
              Next
            </Button>
          </div>
        </div>
      )}
    </Card>
  );
}
