// The fields of a topic's index, and how far it reaches.
import type { TopicDetail } from "../api/schema";
import { sentence } from "../format/text";
import { Note } from "../ui/panels";
import { Text } from "../ui/Text";

export function IndexReach({ index }: { index: TopicDetail["index"] }) {
  if (!index) return null;
  return (
    <Note tone={index.problem ? "warning" : "info"}>
      <p>
        Index of{" "}
        <code>
          <Text value={index.fields.join(", ")} />
        </code>
        : <Text value={index.summary} />
      </p>
      {index.problem && <p>{sentence(index.problem)}</p>}
    </Note>
  );
}
