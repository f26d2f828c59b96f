// The dialog that returns the failed record of a dead letter to its topic.
import { send } from "../api/client";
import type { Message, ResendPreview, Sent } from "../api/schema";
import { useResource } from "../api/useResource";
import { plural } from "../format/numbers";
import { sentence, visible } from "../format/text";
import { useRefusal } from "../ui/controls";
import { FormDialog } from "../ui/Dialog";
import { Loaded } from "../ui/Loaded";
import { Note } from "../ui/panels";
import { Excerpt } from "./MessageTable";
import { confirmation } from "./SendMessage";

export const isDeadLetter = ({ headers }: Message) => headers.some(({ key }) => key.text === "__dlq.errors.topic");

/** `letter` is the path of the message in the API. */
export function Resend({ letter, onClose }: { letter: string; onClose: () => void }) {
  const path = `${letter}/resend`;
  const preview = useResource<ResendPreview>(path, 0);
  const refusal = useRefusal("Write on that topic");
  const resend = async () =>
    confirmation(await send<Sent>("POST", path, { accept_doubt: Boolean(preview.data?.doubt) }));
  return (
    <FormDialog
      title="Send the failed record again"
      action="Send"
      isDisabled={!preview.data?.may_send}
      onSubmit={resend}
      onClose={onClose}
    >
      <Loaded resource={preview}>
        {({ topic, message, doubt, may_send }) => (
          <div class="stack">
            <p>
              This appends the record of offset {message.offset} to partition {message.partition} of{" "}
              <strong>{visible(topic)}</strong>, with {plural(message.headers.length, "header")} and a new timestamp.
            </p>
            <p>
              Key: <Excerpt data={message.key} length={100} />
            </p>
            <p>
              Value: <Excerpt data={message.value} length={300} />
            </p>
            <Note tone="info">
              Every group of that topic reads it again, and it becomes the newest value of its key. The dead letter
              stays.
            </Note>
            {doubt && <Note tone="warning">{sentence(doubt)}</Note>}
            {!may_send && <Note tone="warning">{refusal}</Note>}
          </div>
        )}
      </Loaded>
    </FormDialog>
  );
}
