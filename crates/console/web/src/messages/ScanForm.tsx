// The range and the filter of a scan. They reach the URL when the user submits them.
import { useLayoutEffect, useState } from "preact/hooks";
import { setQuery, withQuery } from "../state/route";
import { Check, Field, Select } from "../ui/controls";
import { Icon } from "../ui/Icon";
import { POSITION_HINT, PositionField } from "../ui/PositionField";

const FIELDS = { "": "Everything", key: "Key", value: "Value", headers: "Headers" };
const CONDITION_HINT = "Such as items[*].sku = A7 and total > 100. The operators are = != < <= > >= and ~ (contains).";
type Values = Partial<
  Record<"from" | "to" | "include_late" | "partitions" | "filter" | "where" | "regex" | "field" | "uncommitted", string>
>;

export function ScanForm({ applied, isLive, onRepeat }: { applied: Values; isLive: boolean; onRepeat: () => void }) {
  const [edits, setEdits] = useState<Values>({});
  const appliedText = withQuery("", applied);
  useLayoutEffect(() => setEdits({}), [appliedText]);
  const values = { ...applied, ...edits };
  const text = (name: keyof Values) => ({
    value: values[name] ?? "",
    onValue: (value: string) => setEdits({ ...edits, [name]: value }),
  });
  const flag = (name: keyof Values) => ({
    value: Boolean(values[name]),
    onValue: (isOn: boolean) => text(name).onValue(isOn ? "true" : ""),
  });
  const endsAtTime = !isLive && !/^(start|end|\d*)$/.test(values.to?.trim() ?? "");
  const submit = (event: Event) => {
    event.preventDefault();
    const next = {
      ...values,
      from: values.from?.trim(),
      to: values.to?.trim(),
      partitions: values.partitions?.replaceAll(" ", ""),
    };
    if (withQuery("", next) === appliedText) onRepeat();
    else setQuery(next);
  };
  return (
    <form class="scan-form" role="search" onSubmit={submit}>
      <div class="fields">
        <Field label="Filter" type="search" aria-keyshortcuts="/" placeholder="Text to find" {...text("filter")} />
        <Field label="JSON field" placeholder="customer.id = 7" title={CONDITION_HINT} {...text("where")} />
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
        <Check label="Regular expression" {...flag("regex")} />
        <Check label="Include uncommitted" {...flag("uncommitted")} />
        {endsAtTime && <Check label="Also find late records (slower)" {...flag("include_late")} />}
        {!isLive && <p>From and To: {POSITION_HINT}</p>}
      </div>
    </form>
  );
}
