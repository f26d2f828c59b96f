// A field for a position in a log: a time, an age or an offset, with a calendar.
import { useRef } from "preact/hooks";
import { time } from "../format/time";
import { Button, Field } from "./controls";

export const POSITION_HINT = "A UTC time (2026-01-01T12:00), an age (-1h), an offset, start or end.";

interface Props {
  label: string;
  value: string;
  onValue: (value: string) => void;
  placeholder?: string;
  hint?: string;
  required?: boolean;
}

export function PositionField(props: Props) {
  const calendar = useRef<HTMLInputElement>(null);
  const open = () => {
    const input = calendar.current;
    if (!input) return;
    // An empty calendar would start at the local time.
    input.value ||= `${time(Date.now(), "day", "")}T00:00`;
    input.showPicker();
  };
  return (
    <div class="position">
      <Field {...props} title={POSITION_HINT} />
      <Button kind="quiet" icon="history" label={`${props.label}: choose a UTC time`} onClick={open} />
      <input
        ref={calendar}
        type="datetime-local"
        tabIndex={-1}
        aria-hidden="true"
        onChange={({ currentTarget: { value } }) => props.onValue(value && `${value}:00Z`)}
      />
    </div>
  );
}
