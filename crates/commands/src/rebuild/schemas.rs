//! Warns that a schema registry's topic may be older than the records that name its ids.

use std::collections::BTreeSet;

use strandline_cut::registry;

use crate::rebuild::plan::{Plan, Planned};

/// The number of topics that the warning names in each list.
const MAX_NAMES: usize = 10;

/// What the warning needs to know about a partition.
struct Facts<'a> {
    topic: &'a str,
    /// Registries need such a topic, whatever its name is.
    is_compacted_and_single: bool,
    has_records_after_cut: bool,
}

/// Returns a line of the report, or an empty text.
pub(super) fn warning(plan: &Plan) -> String {
    let facts = |partition: &'_ Planned| {
        let topic = plan.image.topics().by_id(partition.topic_id)?;
        let cut_end = partition.saved.as_ref().map_or(0, |log| log.end_offset);
        Some(Facts {
            topic: topic.name().as_str(),
            is_compacted_and_single: partition.is_compacted && topic.partitions().len() == 1,
            has_records_after_cut: partition.layout.end_offset > cut_end,
        })
    };
    let of_users = plan
        .partitions
        .iter()
        .filter(|partition| !partition.id.topic.is_internal());
    text(&Vec::from_iter(of_users.filter_map(facts)))
}

fn text(partitions: &[Facts<'_>]) -> String {
    let topics = |is_wanted: &dyn Fn(&Facts<'_>) -> bool| {
        let wanted = partitions.iter().filter(|facts| is_wanted(facts));
        BTreeSet::from_iter(wanted.map(|facts| facts.topic))
    };
    let newer = topics(&|facts| facts.has_records_after_cut);
    // Even without newer records, a producer that has survived can know a lost id.
    let mut registries = topics(&|facts| registry::is_named_for_schemas(facts.topic));
    if registries.is_empty() && !newer.is_empty() {
        registries = topics(&|facts| facts.is_compacted_and_single);
    }
    if registries.is_empty() {
        return String::new();
    }
    let mut text = format!("Warning: {}: {}.", names(&registries), registry::WARNING);
    if !newer.is_empty() {
        text += &format!(
            " These topics have records from after the cut, which can name such ids: {}.",
            names(&newer)
        );
    }
    text + "\n"
}

fn names(topics: &BTreeSet<&str>) -> String {
    let first = Vec::from_iter(topics.iter().copied().take(MAX_NAMES)).join(", ");
    match topics.len().saturating_sub(MAX_NAMES) {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn warning(topic: &str, is_compacted_and_single: bool, has_newer_orders: bool) -> String {
        text(&[
            Facts {
                topic,
                is_compacted_and_single,
                has_records_after_cut: false,
            },
            Facts {
                topic: "orders",
                is_compacted_and_single: false,
                has_records_after_cut: has_newer_orders,
            },
        ])
    }

    #[test]
    fn a_registry_is_recognised_by_its_name_or_by_its_kind_of_topic() {
        for name in ["_schemas", "prod.Schema-Store", "kafkasql-journal"] {
            assert!(warning(name, false, false).starts_with(&format!("Warning: {name}: ")));
            assert!(warning(name, false, true).ends_with("such ids: orders.\n"));
        }
        assert!(warning("store", true, true).starts_with("Warning: store: "));
        assert_eq!(warning("store", true, false), "");
        assert_eq!(warning("store", false, true), "");
    }
}
