// The selector, the filter and the range of a scan.
import { useId, useRef, useState } from "preact/hooks";
import { dayAfter } from "../format/time";
import { Button, Check, Field, Select } from "../ui/controls";
import { Icon } from "../ui/Icon";
import { Failure } from "../ui/Loaded";
import { POSITION_HINT, PositionField } from "../ui/PositionField";
import { Text } from "../ui/Text";
import type { CriteriaForm, KeyFile, Values } from "./useCriteria";

const FIELDS = { "": "Everything", key: "Key", value: "Value", headers: "Headers" };
const ENCODINGS = { "": "Text", hex: "Hex", base64: "Base64" };
const CONDITION_HINT =
  "Such as items[*].sku = A7 and total > 100, or key:id = 7. The operators are = != < <= > >= and ~ (contains).";
const MAX_FILE_MIB = 16;
const MAX_VISIBLE_LINES = 5;

export function ScanForm({ form, isLive, onRepeat }: { form: CriteriaForm; isLive: boolean; onRepeat: () => void }) {
  const { values, file } = form.shown;
  const text = (name: keyof Values) => ({
    value: values[name] ?? "",
    onValue: (value: string) => form.edit({ [name]: value }),
  });
  const flag = (name: keyof Values) => ({
    value: Boolean(values[name]),
    onValue: (isOn: boolean) => form.edit({ [name]: isOn ? "true" : "" }),
  });
  const to = values.to?.trim() ?? "";
  const endsAtTime = !isLive && !/^(start|end|\d*)$/.test(to);
  const submit = (event: Event) => {
    event.preventDefault();
    if (!form.apply()) onRepeat();
  };
  return (
    <form class="scan-form" role="search" onSubmit={submit}>
      <div class="fields">
        <Lines label="Exact key" placeholder="The whole key" {...text("key")} />
        <Select label="Keys are" options={ENCODINGS} {...text("key_encoding")} />
        <Lines label="Exact header" placeholder="trace-id=4f2a" {...text("header")} />
        <Field label="JSON field" placeholder="customer.id = 7" title={CONDITION_HINT} {...text("where")} />
      </div>
      <div class="fields">
        <Field label="Filter" type="search" aria-keyshortcuts="/" placeholder="Text to find" {...text("filter")} />
        <Select label="Look in" options={FIELDS} {...text("field")} />
        {!isLive && <PositionField label="From" placeholder="start" {...text("from")} />}
        {!isLive && <PositionField label="To" placeholder="end" {...text("to")} />}
        <Field label="Partitions" placeholder="all, or 0,2" {...text("partitions")} />
        <button class="button primary">
          <Icon name="search" />
          Search
        </button>
      </div>
      <div class="legend">
        <KeyFilePicker file={file} onFile={form.chooseFile} />
        <Check label="Regular expression" {...flag("regex")} />
        <Check label="Include uncommitted" {...flag("uncommitted")} />
        {endsAtTime && <Check label="Also find late records (slower)" {...flag("include_late")} />}
        {!isLive && <p>{dayAfter(to) ? "To includes that whole day, in UTC." : `From and To: ${POSITION_HINT}`}</p>}
      </div>
    </form>
  );
}

interface LinesProps {
  label: string;
  placeholder: string;
  value: string;
  onValue: (value: string) => void;
}

/** A field with one entry per line. Enter submits it, like the others. */
function Lines({ label, placeholder, value, onValue }: LinesProps) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <textarea
        id={id}
        rows={Math.min(value.split("\n").length, MAX_VISIBLE_LINES)}
        title="For several, paste one per line, or press Shift+Enter."
        placeholder={placeholder}
        autocapitalize="off"
        spellcheck={false}
        value={value}
        onInput={(event) => onValue(event.currentTarget.value)}
        onKeyDown={(event) => {
          if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
          event.preventDefault();
          event.currentTarget.form?.requestSubmit();
        }}
      />
    </div>
  );
}

function KeyFilePicker({ file, onFile }: { file?: KeyFile; onFile: (file?: KeyFile) => void }) {
  const input = useRef<HTMLInputElement>(null);
  const [error, setError] = useState("");
  const read = async (chosen: File) => {
    if (chosen.size > MAX_FILE_MIB << 20) return setError(`A file of keys can have at most ${MAX_FILE_MIB} MiB.`);
    // Each page of the search must get the same keys, even if the file changes.
    const content = await chosen.arrayBuffer().catch(() => null);
    setError(content ? "" : "The browser cannot read this file.");
    if (content) onFile({ name: chosen.name, content: new Blob([content]) });
  };
  return (
    <>
      <input
        ref={input}
        type="file"
        hidden
        onChange={({ currentTarget }) => {
          const chosen = currentTarget.files?.[0];
          if (chosen) void read(chosen).then(() => (currentTarget.value = ""));
        }}
      />
      <Button kind="quiet" icon={file ? "close" : "plus"} onClick={() => (file ? onFile() : input.current?.click())}>
        {file ? (
          <span class="key-file">
            Keys from <Text value={file.name} />
          </span>
        ) : (
          "Keys from a file"
        )}
      </Button>
      <Failure message={error} />
    </>
  );
}
