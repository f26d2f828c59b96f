"""An import follows a source that compacts in its bucket (I-3)."""

import load
import wire
from operated import COMPACTED, LIMIT_S, WARM, eventually, numbered, succeeded


def test_an_import_resumes_after_the_source_has_emptied_the_last_copied_batch(operate):
    source, ours = operate(1).start(), operate(1).start()
    source.create("state", COMPACTED)
    producer = load.producer(source.bootstrap, enable_idempotence=True)
    producer.produce("state", None, b"deleted")
    assert producer.flush(LIMIT_S) == 0
    succeeded(ours.command("import", "start", "--from", source.bootstrap, "--topics", "state"))
    eventually(lambda: ours.offset("state", wire.LATEST) == 1, "the copy")
    ours.stop(1)

    source.alter("state", WARM | {"delete.retention.ms": 1})
    eventually(lambda: source.read("state") == {}, "the tombstone to go")
    source.alter("state", {"delete.retention.ms": None, "strandline.tier.max.delay.ms": None})
    later = source.write("state", numbered("later"))
    ours.start()
    eventually(lambda: ours.read("state").items() >= later.items(), "the import to resume")
