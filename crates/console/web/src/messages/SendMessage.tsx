// The dialog that writes one record.
import { useState } from "preact/hooks";
import { send, topicPath } from "../api/client";
import type { NewMessage, Sent, Topic } from "../api/schema";
import { Store } from "../state/store";
import { Field, Select, TextArea } from "../ui/controls";
import { FormDialog } from "../ui/Dialog";
import { type Pair, Pairs } from "../ui/Pairs";
import { Note } from "../ui/panels";
import { jsonTokens } from "./json";

const FORMATS = { text: "Text", base64: "Base64" };

/** Counts the records that this dialog has sent, so that a list can show them. */
export const sentRecords = new Store(0);

export const confirmation = ({ topic, partition, offset }: Sent) =>
  `Sent to ${topic}, partition ${partition}, offset ${offset}.`;

export function SendMessage({ topic, onClose }: { topic: Topic; onClose: () => void }) {
  const [key, setKey] = useState("");
  const [keyFormat, setKeyFormat] = useState("text");
  const [value, setValue] = useState("");
  const [format, setFormat] = useState("text");
  const [partition, setPartition] = useState("");
  const [headers, setHeaders] = useState<Pair[]>([]);
  const write = async () => {
    const message: NewMessage = {
      partition: partition ? Number(partition) : null,
      key: key ? content(key, keyFormat) : null,
      value: format === "null" ? null : content(value, format),
      headers: headers.map(([key, value]) => ({ key, value })),
    };
    const sent = await send<Sent>("POST", `${topicPath(topic.name)}/messages`, message);
    sentRecords.set(sentRecords.value + 1);
    return confirmation(sent);
  };
  const isBrokenJson = format === "text" && /^\s*[{[]/.test(value) && !jsonTokens(value);
  return (
    <FormDialog kind="wide" title={`Send a record to ${topic.name}`} action="Send" onSubmit={write} onClose={onClose}>
      <Field label="Key" placeholder="none" required={topic.policy?.is_compacted} value={key} onValue={setKey} />
      {format === "null" ? (
        <Note tone="warning">In a compacted topic, a tombstone deletes all earlier values of its key.</Note>
      ) : (
        <TextArea
          label="Value"
          hint={isBrokenJson ? "This is not valid JSON. It is sent as typed." : "It is not encoded with a schema."}
          value={value}
          onValue={setValue}
        />
      )}
      <div class="fields">
        <Select label="Key format" options={FORMATS} value={keyFormat} onValue={setKeyFormat} />
        <Select
          label="Value format"
          options={{ ...FORMATS, null: "Null (tombstone)" }}
          value={format}
          onValue={setFormat}
        />
        <Field
          label="Partition"
          type="number"
          min={0}
          max={topic.partitions - 1}
          placeholder={key ? "by the key, as in Java" : "any"}
          value={partition}
          onValue={setPartition}
        />
      </div>
      <Pairs noun="Header" pairs={headers} onPairs={setHeaders} />
    </FormDialog>
  );
}

const content = (text: string, format: string) => (format === "base64" ? { base64: text } : text);
