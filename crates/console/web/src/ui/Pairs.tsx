// Fields for any number of names with values.
import { Button, Field } from "./controls";

export type Pair = [name: string, value: string];

export function Pairs({ noun, pairs, onPairs }: { noun: string; pairs: Pair[]; onPairs: (pairs: Pair[]) => void }) {
  return (
    <>
      {pairs.map(([name, value], index) => (
        <div class="fields">
          <Field
            label={`${noun} ${index + 1}`}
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
            label={`Remove ${noun.toLowerCase()} ${index + 1}`}
            onClick={() => onPairs(pairs.toSpliced(index, 1))}
          />
        </div>
      ))}
      <div>
        <Button kind="quiet" icon="plus" onClick={() => onPairs([...pairs, ["", ""]])}>
          Add a {noun.toLowerCase()}
        </Button>
      </div>
    </>
  );
}
