//! Finds the records that a copy lacks at its start, although the source must keep them. Rules: I-7.

use std::slice;

use strandline_client::partitions::EARLIEST;
use strandline_metadata::{Image, TopicImport};

use crate::backend::Node;
use crate::manage::round::Round;
use crate::source::connections::Source;

/// Adds a problem for each such topic, or a note if its settings explain the difference.
pub(super) async fn check(node: &Node, source: &Source, round: &mut Round) {
    let image = node.metadata.image();
    let names = round.survey.names();
    // The source's start goes back when it undoes a lowered retention.
    for (name, theirs) in round.survey.offsets(source, &names, EARLIEST).await {
        let Some((topic, copy)) = image
            .topics()
            .by_name(&name)
            .and_then(|it| Some((it, it.import()?)))
        else {
            continue;
        };
        let start = |index| {
            round
                .partitions
                .get(&(topic.id(), index))
                .map_or(0, |it| it.offsets.start)
        };
        if (0..)
            .zip(theirs)
            .all(|(index, first)| first.is_ok_and(|it| start(index) <= it))
        {
            continue;
        }
        // The segments differ, so each side may keep other expired records.
        let retention_ms = copy
            .settings
            .get("retention.ms")
            .and_then(|it| it.parse::<i64>().ok());
        let since_ms = retention_ms
            .filter(|it| *it >= 0)
            .map_or(0, |it| (node.host.clock.now_ms() - it).max(0));
        let firsts = round
            .survey
            .offsets(source, slice::from_ref(&name), since_ms)
            .await;
        let found = (0..).zip(firsts.into_values().flatten()).find_map(|(index, first)| match first {
            Ok(first) => (0..start(index)).contains(&first).then(|| format!(
                "partition {name}-{index}: offsets {first} to {} were deleted here or never copied, and the source has them; delete the topic here to copy it again",
                start(index) - 1
            )),
            Err(why) => Some(format!("partition {name}-{index}: cannot compare its start with the source's: {why}")),
        });
        match may_keep_less(&image, &name, copy) {
            true => round.report.notes.extend(found),
            false => round.report.problems.extend(found),
        }
    }
}

fn may_keep_less(image: &Image, name: &str, copy: &TopicImport) -> bool {
    let own = |key: &str| image.configs().topic(name).and_then(|it| it.get(key));
    let limit = |value: Option<&String>| value?.parse::<u64>().ok();
    let theirs = limit(copy.settings.get("retention.ms")).unwrap_or(u64::MAX);
    limit(own("retention.ms")).is_some_and(|it| it < theirs)
        || limit(own("retention.bytes")).is_some()
        || own("cleanup.policy").is_some_and(|it| it.contains("compact"))
}
