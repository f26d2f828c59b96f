//! Ends the import of topics, by a promotion or a cancellation. Rules: I-7.
//!
//! **Crash safety**: one metadata entry promotes all topics. Until then, the command can be repeated.

use std::collections::BTreeSet;

use futures::future::join_all;
use strandline_calls::import::{Aborted, Promote, Report, State};
use strandline_client::partitions::LATEST;
use strandline_metadata::{ChangeImport, Image};
use strandline_types::TopicId;

use crate::backend::Node;
use crate::manage::round::{Memory, Round};
use crate::manage::selection::Selection;
use crate::manage::{access_notes, acls, review, survey, trimmed};
use crate::source::connections::Result;

pub(super) async fn promote(node: &Node, memory: &mut Memory, request: &Promote) -> Result<Report> {
    let scope = Selection::new(request.topics.as_deref(), "")?;
    let mut round = Round::run(node, memory, &scope, !request.is_forced).await;
    let image = node.metadata.image();
    if round.report.topics.is_empty() {
        return Err("no matching topic is being imported".to_owned());
    }
    let topics = ids(&image, &round.report, request.is_forced);
    let names = Vec::from_iter(round.report.topics.iter().map(|row| row.topic.clone()));
    let promoted = BTreeSet::from_iter(&names);
    let is_last = request.topics.is_none()
        || acls::running(&image)
            .iter()
            .all(|name| promoted.contains(name));
    let denials = acls::write_denials(&image, &names);
    round.report.notes.extend(denials);
    Box::pin(review::add(node, memory, &mut round)).await;
    if has_void_denials(&mut round.report, &request.waived) {
        return Ok(round.report);
    }
    if request.is_forced {
        // The copies must stand still, or the list of transactions could be wrong.
        end(node, &topics, false, false).await?;
        round.partitions = memory.tracker.collect(node).await;
        round.report.aborted = open_transactions(&image, &round, &topics);
        if round.report.has(State::Cancelled) {
            round.report.remaining = None;
            round.report.notes.push(
                "cancelled topics lack the source's later records and group offsets".to_owned(),
            );
        }
        if !round.survey.topics.is_empty() {
            add_acl_notes(node, memory, &mut round).await;
        }
        round.report.notes.append(&mut round.report.problems);
    } else if topics.is_empty() {
        return Err("the topics' import was cancelled: resume it with 'strandline import start', or use --force".to_owned());
    } else {
        add_obstacles(&image, &mut round, &topics, request.allows_consumers);
        add_trimmed(node, memory, &mut round).await;
        if round.report.problems.is_empty() {
            add_acl_notes(node, memory, &mut round).await;
            add_comparisons(node, &topics, &mut round.report).await;
        }
        if !round.report.problems.is_empty() || request.ends.as_ref() != Some(&round.report.ends())
        {
            return Ok(round.report);
        }
        round.report.problems =
            moved(memory, &round, "producers still write to it at the source").await;
        if !round.report.problems.is_empty() {
            return Ok(round.report);
        }
    }
    end(node, &topics, true, is_last).await?;
    tracing::info!(
        topics = topics.len(),
        is_forced = request.is_forced,
        "promoted imported topics: they accept producers"
    );
    // Clients start next, and a leader with older metadata would refuse them.
    memory.tracker.collect(node).await;
    if !request.is_forced {
        let why = "it is promoted, but the source has newer records that it lacks";
        round.report.problems = moved(memory, &round, why).await;
    }
    let rows = round.report.topics.iter_mut();
    for row in rows.filter(|row| request.is_forced || row.state != State::Cancelled) {
        row.state = State::Promoted;
    }
    Ok(Report {
        is_applied: true,
        ..round.report
    })
}

pub(super) async fn cancel(
    node: &Node,
    memory: &mut Memory,
    pattern: Option<&str>,
) -> Result<Report> {
    let scope = Selection::new(pattern, "")?;
    let image = node.metadata.image();
    let mut round = Round::default();
    round.compare(node, &scope);
    if round.report.topics.is_empty() && (pattern.is_some() || image.import().is_none()) {
        return Err("no matching topic is being imported".to_owned());
    }
    end(
        node,
        &ids(&image, &round.report, true),
        false,
        pattern.is_none(),
    )
    .await?;
    tracing::info!(
        topics = round.report.topics.len(),
        "cancelled the import of topics: they stay read-only"
    );
    memory.tracker.collect(node).await;
    round.compare(node, &scope);
    round.report.source = image.import().map(|import| import.servers.clone());
    Ok(Report {
        is_applied: true,
        ..round.report
    })
}

/// Makes a problem of each void denial that is not waived.
fn has_void_denials(report: &mut Report, waived: &[String]) -> bool {
    report
        .void_denials
        .retain(|acl| !waived.contains(&acl.entry.principal));
    let problems = report
        .void_denials
        .iter()
        .filter_map(access_notes::lack_of_effect);
    let problems = Vec::from_iter(problems);
    report.notes.retain(|note| !problems.contains(note));
    report.problems.splice(..0, problems);
    !report.void_denials.is_empty()
}

fn ids(image: &Image, report: &Report, with_cancelled: bool) -> Vec<TopicId> {
    let chosen = report
        .topics
        .iter()
        .filter(|row| with_cancelled || row.state != State::Cancelled);
    chosen
        .filter_map(|row| Some(image.topics().by_name(&row.topic)?.id()))
        .collect()
}

async fn end(node: &Node, topics: &[TopicId], promotes: bool, is_last: bool) -> Result<()> {
    let changed = node
        .metadata
        .change_import(ChangeImport::End {
            topics: topics.to_vec(),
            promotes,
            is_last,
            at_ms: Some(node.host.clock.now_ms()),
        })
        .await;
    changed.map(drop).map_err(|error| {
        format!("{error}; 'strandline import status' shows whether the change was made")
    })
}

async fn add_trimmed(node: &Node, memory: &Memory, round: &mut Round) {
    if let Some(source) = &memory.source {
        let starts = trimmed::Starts {
            node,
            source,
            survey: &round.survey,
            partitions: &round.partitions,
        };
        Box::pin(starts.check(&mut round.report)).await;
    }
}

async fn add_acl_notes(node: &Node, memory: &Memory, round: &mut Round) {
    if let Some(source) = &memory.source {
        match acls::differences(node, source, &round.survey.names()).await {
            Ok(notes) => round.report.notes.extend(notes),
            Err(why) => round.report.problems.push(why),
        }
    }
}

/// Lets each leader compare its gaps and a sample with the source.
async fn add_comparisons(node: &Node, topics: &[TopicId], report: &mut Report) {
    let ids = node.metadata.image().cluster().alive_ids();
    let answers = join_all(ids.iter().map(|id| node.backend.check(*id, topics))).await;
    for (id, answer) in ids.into_iter().zip(answers) {
        match answer {
            Ok(problems) => report.problems.extend(problems),
            Err(why) => report
                .problems
                .push(format!("broker {id} cannot compare its copies: {why}")),
        }
    }
}

fn add_obstacles(image: &Image, round: &mut Round, topics: &[TopicId], allows_consumers: bool) {
    let open = open_transactions(image, round, topics);
    let Report {
        topics: rows,
        problems,
        ..
    } = &mut round.report;
    for row in rows.iter().filter(|row| row.state != State::Cancelled) {
        let id = image.topics().by_name(&row.topic).map(|topic| topic.id());
        let ours = (0..row.partitions as i32)
            .map(|index| Some(round.partitions.get(&(id?, index))?.offsets.end));
        if row.state != State::Following || ours.sum::<Option<i64>>() != row.source_end {
            problems.push(format!(
                "topic {} has not reached the source's end",
                row.topic
            ));
        }
    }
    problems.extend(open.iter().map(|transaction| {
        format!(
            "partition {}-{}: a transaction is open since offset {}, by producer {}",
            transaction.topic,
            transaction.partition,
            transaction.first_offset,
            transaction.producer_id
        )
    }));
    let active = round.active_groups.iter().filter(|_| !allows_consumers);
    problems.extend(active.map(|group| {
        format!("group {group} has members at the source: stop them, or use --allow-consumers")
    }));
}

fn open_transactions(image: &Image, round: &Round, topics: &[TopicId]) -> Vec<Aborted> {
    let mut all = Vec::new();
    for topic in topics.iter().filter_map(|id| image.topics().by_id(*id)) {
        for partition in 0..topic.partitions().len() as i32 {
            let open = round
                .partitions
                .get(&(topic.id(), partition))
                .into_iter()
                .flat_map(|progress| &progress.open);
            all.extend(open.map(|&(producer_id, first_offset)| Aborted {
                topic: topic.name().to_string(),
                partition,
                producer_id,
                first_offset,
            }));
        }
    }
    all
}

/// Reads the source's ends again, and returns a problem for each topic whose end is not the round's.
async fn moved(memory: &Memory, round: &Round, what: &str) -> Vec<String> {
    let Some(source) = &memory.source else {
        return vec!["the source is unknown".to_owned()];
    };
    let names = round.survey.names();
    let ends = round.survey.offsets(source, &names, LATEST).await;
    let each = names
        .iter()
        .filter_map(|name| match survey::sum(&ends, name) {
            None => Some(format!(
                "topic {name}: cannot read its end at the source again"
            )),
            end => (end != survey::sum(&round.ends, name)).then(|| format!("topic {name}: {what}")),
        });
    each.collect()
}
