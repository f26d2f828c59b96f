// Fields for further settings, because some are valid only together.
import { Button, Field } from "../ui/controls";

export type Pair = [name: string, value: string];

export function MoreSettings({ pairs, onPairs }: { pairs: Pair[]; onPairs: (pairs: Pair[]) => void }) {
  return (
    <>
      {pairs.map(([name, value], index) => (
        <div class="fields">
          <Field
            label={`Setting ${index + 1}`}
            required
            value={name}
            onValue={(next) => onPairs(pairs.with(index, [next.trim(), value]))}
          />
          <Field
            label={`Value ${index + 1}`}
            value={value}
            onValue={(next) => onPairs(pairs.with(index, [name, next]))}
          />
          <Button
            icon="close"
            label={`Remove setting ${index + 1}`}
            onClick={() => onPairs(pairs.toSpliced(index, 1))}
          />
        </div>
      ))}
      <div>
        <Button kind="quiet" icon="plus" onClick={() => onPairs([...pairs, ["", ""]])}>
          Add a setting
        </Button>
      </div>
    </>
  );
}
