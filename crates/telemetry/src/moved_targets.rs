//! Keeps log filters working that name a module by its path in an earlier release.

/// For each crate, the released and the current paths of modules that write log lines.
const MOVED: [(&str, &[(&str, &str)]); 2] = [
    (
        "strandline_broker",
        &[
            ("api::admin::history", "api::calls::commands"),
            ("api::fetch", "api::records::fetch"),
            (
                "api::init_producer_id",
                "api::transactions::init_producer_id",
            ),
            ("authorization", "security::authorization"),
            ("auto_create", "cluster::auto_create"),
            ("balancer", "cluster::balancer"),
            ("configs", "cluster::configs"),
            ("followers", "replication::followers"),
            ("group_tracking", "security::group_tracking"),
            ("health", "observability::health"),
            ("heartbeat", "cluster::heartbeat"),
            ("housekeeping", "server::housekeeping"),
            ("http", "observability::http"),
            ("leader_balance", "cluster::leader_balance"),
            ("quotas", "security::quotas"),
            ("scrape", "observability::scrape"),
        ],
    ),
    (
        "strandline_hosting",
        &[
            ("bucket_survey", "tiering::bucket_survey"),
            ("disk_watermark", "tiering::disk_watermark"),
            ("isr", "replication::isr"),
            ("log_cleaner", "disks::log_cleaner"),
            ("log_dirs", "disks::log_dirs"),
            ("log_moves", "disks::log_moves"),
            ("partition::damage", "replication::damage"),
            ("partition::export", "export"),
            ("partition::following", "replication::follower"),
            ("partition::tiering", "reads::reader"),
            ("partition::tiering::expiry", "tiering::turn"),
            ("partition::tiering::outage", "tiering::gaps"),
            ("partition::tiering::outage", "tiering::outage"),
            ("partition::tiering::setbacks", "tiering::setbacks"),
            ("partition::tiering::upkeep", "tiering::local_retention"),
            ("partition::tiering::upkeep", "tiering::upload"),
            ("replica_manager::restore_task", "restore::task"),
            ("replica_manager::restored_log", "restore::chain_log"),
            ("restored_log", "restore::chain_log"),
            ("table_scheduler", "tables"),
            ("tier_scheduler", "tiering::deletion"),
            ("tier_scheduler", "tiering::fencing"),
            ("tier_scheduler", "work::scheduler"),
            ("tiering::scheduler", "tiering::deletion"),
            ("tiering::scheduler", "tiering::fencing"),
            ("tiering::scheduler", "work::scheduler"),
            ("vouching", "disks::vouching"),
        ],
    ),
];

/// Adds a directive for the current path of each moved module that `directives` select.
pub(crate) fn with_current_paths(directives: &str) -> String {
    let mut given: Vec<_> = directives
        .split(',')
        .filter_map(|it| it.trim().split_once('='))
        .collect();
    // The last directive for a target wins, so the most specific one must come last.
    given.sort_by_key(|(target, _)| target.len());
    let mut added = String::new();
    for (target, level) in given {
        for path in current_paths(target) {
            added.extend([&path, "=", level, ","]);
        }
    }
    added + directives
}

fn current_paths(target: &str) -> impl Iterator<Item = String> {
    let (name, path) = target.split_once("::").unwrap_or_default();
    let moved = MOVED
        .iter()
        .filter(move |it| it.0 == name)
        .flat_map(|it| it.1);
    moved.filter_map(move |(old, new)| {
        let child = path.strip_prefix(old).filter(|rest| rest.starts_with("::"));
        let has_left = old.starts_with(path) && !new.starts_with(path);
        Some(format!(
            "{name}::{new}{}",
            child.or(has_left.then_some(""))?
        ))
    })
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use tracing::Level;
    use tracing_subscriber::filter::Targets;

    use super::*;

    #[test]
    fn a_released_filter_selects_the_same_lines() {
        let filter = "info,strandline_hosting::partition::export=warn,strandline_hosting::partition=debug,\
                      strandline_broker::followers::restart=debug";
        let targets: Targets = with_current_paths(filter).parse().unwrap();
        for (target, is_debug) in [
            ("strandline_hosting::tiering::upload", true),
            ("strandline_hosting::work::scheduler", false),
            ("strandline_hosting::export::captured", false),
            ("strandline_broker::replication::followers::restart", true),
            ("strandline_broker::replication::followers", false),
        ] {
            assert_eq!(
                targets.would_enable(target, &Level::DEBUG),
                is_debug,
                "{target}"
            );
        }
    }

    #[test]
    fn every_current_path_exists() {
        for ((_, moved), folder) in MOVED.iter().zip(["../../broker/src", "../hosting/src"]) {
            let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join(folder);
            for (_, new) in *moved {
                assert!(
                    folder.join(new.replace("::", "/") + ".rs").is_file(),
                    "{new}"
                );
            }
        }
    }
}
