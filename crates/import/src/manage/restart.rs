//! Lets stopped partitions of one topic start again at the source's first offset. Rules: I-11.

use std::collections::BTreeMap;
use std::slice;

use strandline_calls::import::{Report, Restart};
use strandline_client::partitions::EARLIEST;
use strandline_metadata::ChangeImport;

use crate::backend::Node;
use crate::manage::round::{Memory, Round};
use crate::manage::selection::Selection;
use crate::source::connections::Result;

pub(super) async fn run(
    node: &Node,
    memory: &mut Memory,
    Restart {
        topic: name,
        partitions,
    }: &Restart,
) -> Result<Report> {
    let scope = Selection::new(Some(&regex::escape(name)), "")?;
    let round = Round::run(node, memory, &scope, false).await;
    let image = node.metadata.image();
    let found = image
        .topics()
        .by_name(name)
        .and_then(|topic| Some((topic.id(), topic.import()?)));
    let (id, copy) = found
        .filter(|found| !found.1.is_cancelled)
        .ok_or("the topic is not being imported")?;
    let (Some(source), Some((theirs, _))) = (&memory.source, round.survey.topics.get(name)) else {
        return Err(format!(
            "cannot read the topic at the source: {}",
            round.report.problems.join("; ")
        ));
    };
    let mut starts = round
        .survey
        .offsets(source, slice::from_ref(name), EARLIEST)
        .await;
    let starts = starts.remove(name).unwrap_or_default();
    let mut gaps = BTreeMap::new();
    for index in partitions {
        let title = format!("partition {name}-{index}");
        copy.stops
            .get(index)
            .ok_or_else(|| format!("{title} has not stopped"))?;
        let ours = round
            .partitions
            .get(&(id, *index))
            .ok_or_else(|| format!("{title} has no leader here that responds"))?;
        let start = starts
            .get(*index as usize)
            .cloned()
            .ok_or_else(|| format!("the source lacks {title}"))??;
        if start <= ours.offsets.end || !copy.source_id.is_zero() && copy.source_id != theirs.id {
            return Err(format!(
                "{title} would have to replace records that consumers may have read here: delete the topic here to copy it again"
            ));
        }
        gaps.insert(*index, ours.offsets.end..start);
    }
    tracing::info!(
        topic = name,
        ?gaps,
        "partitions of an import start again at the source's first offset"
    );
    node.metadata
        .change_import(ChangeImport::Skip(id, gaps))
        .await
        .map_err(|error| error.to_string())?;
    let report = Round::run(node, memory, &scope, false).await.report;
    Ok(Report {
        is_applied: true,
        ..report
    })
}
