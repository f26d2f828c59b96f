//! Keeps log filters working that name a module by its path in an earlier release.

/// A module's path in a release, and its current path. Both leave out the crate.
type Move = (&'static str, &'static str);

/// For each crate, the moved modules that write log lines. A row also covers the module's children.
/// When a module moves again, update its rows and add one for its last released path.
const MOVED: &[(&str, &[Move])] = &[
    (
        "strandline_broker",
        &[
            ("api::admin::history", "api::calls::commands"),
            ("api::fetch", "api::records::fetch"),
            (
                "api::init_producer_id",
                "api::transactions::init_producer_id",
            ),
            (
                "api::records::fetch::crossing",
                "api::records::fetch::cross_zone",
            ),
            ("authorization", "security::authorization"),
            ("auto_create", "cluster::auto_create"),
            ("balancer", "cluster::balancer"),
            ("configs", "cluster::configs"),
            ("export::holder", "export::kept_logs"),
            ("followers", "replication::followers"),
            ("group_tracking", "security::group_tracking"),
            ("health", "observability::health"),
            ("heartbeat", "cluster::heartbeat"),
            ("history::lines", "history::log_lines"),
            ("history::orphans", "history::orphaned_transactions"),
            ("housekeeping", "server::housekeeping"),
            ("http", "observability::http"),
            ("leader_balance", "cluster::leader_balance"),
            ("quotas", "security::quotas"),
            ("scrape", "observability::scrape"),
            ("server::twin", "server::split_brain"),
            ("share::keeper", "share::task"),
        ],
    ),
    (
        "strandline_log",
        &[
            ("janitor", "log::flusher"),
            ("janitor::tasks", "janitor"),
            ("loader::tidy", "loader::listing"),
            ("log::read", "log::reader"),
            ("log::read", "log::segment_reader"),
            ("log::upkeep", "log::retention"),
        ],
    ),
    (
        "strandline_hosting",
        &[
            ("bucket_survey", "tiering::bucket_survey"),
            ("disk_watermark", "tiering::disk_watermark"),
            ("disks::doubts", "disks::unsettled_replicas"),
            ("disks::vouching", "disks::completeness"),
            ("healing", "repair"),
            ("history::returned", "history::undeleted"),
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
            ("partition::tiering::setbacks", "tiering::step_failures"),
            ("partition::tiering::upkeep", "tiering::local_retention"),
            ("partition::tiering::upkeep", "tiering::upload"),
            ("replica_manager::restore_task", "restore::task"),
            ("replica_manager::restored_log", "restore::chain_log"),
            ("restored_log", "restore::chain_log"),
            ("table_scheduler", "tables"),
            ("tables::ahead", "tables::convert_ahead"),
            ("tier_scheduler", "tiering::deletion"),
            ("tier_scheduler", "tiering::fencing"),
            ("tier_scheduler", "work::scheduler"),
            ("tiering::scheduler", "tiering::deletion"),
            ("tiering::scheduler", "tiering::fencing"),
            ("tiering::scheduler", "work::scheduler"),
            ("tiering::setbacks", "tiering::step_failures"),
            ("vouching", "disks::completeness"),
        ],
    ),
    (
        "strandline_import",
        &[("copy::missed", "copy::missed_tombstones")],
    ),
    (
        "strandline_metadata",
        &[("quorum::upkeep", "quorum::background_tasks")],
    ),
    (
        "strandline_tiering",
        &[
            ("manifest::chain::upkeep", "manifest::chain::sealing"),
            ("partition::deletion", "partition::deleter"),
            ("partition::expiry", "partition::retention"),
            ("partition::replacing", "partition::replacer"),
            ("partition::uploading", "partition::uploader"),
        ],
    ),
];

/// Adds a directive for the current path of each moved module that `directives` select.
pub(crate) fn with_current_paths(directives: &str) -> String {
    // The last directive for a target wins. So a translation follows its original, which lets a later
    // change under either name override it. What a module only inherits from a shorter name comes first.
    let mut inherited = Vec::new();
    let mut named = Vec::new();
    for directive in directives.split(',') {
        named.push(directive.to_owned());
        // The target ends at a span or a level. Both are optional.
        let directive = directive.trim();
        let (target, rest) =
            directive.split_at(directive.find(['[', '=']).unwrap_or(directive.len()));
        let Some((name, path)) = target.split_once("::") else {
            continue;
        };
        let translate = |path: &str| format!("{name}::{path}{rest}");
        let renamed = renamed_paths(name, path);
        named.extend(renamed.iter().map(|new| translate(new)));
        for (old, new) in modules_of(name) {
            let is_selected =
                new.starts_with(path) || renamed.iter().any(|parent| new.starts_with(parent));
            if old.starts_with(path) && !is_selected {
                inherited.push((target.len(), translate(new)));
            }
        }
    }
    inherited.sort_by_key(|(specificity, _)| *specificity);
    let inherited = inherited.into_iter().map(|(_, directive)| directive);
    inherited.chain(named).collect::<Vec<_>>().join(",")
}

fn modules_of(name: &str) -> impl Iterator<Item = &'static Move> {
    let of_crate = MOVED.iter().filter(move |(known, _)| *known == name);
    of_crate.flat_map(|(_, modules)| *modules)
}

/// Returns the current paths of `path`, if it is a moved module or is within one.
fn renamed_paths(name: &str, path: &str) -> Vec<String> {
    let rename = |(old, new): &Move| {
        let child = path.strip_prefix(old)?;
        (child.is_empty() || child.starts_with(':')).then(|| format!("{new}{child}"))
    };
    modules_of(name).filter_map(rename).collect()
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use tracing::Level;
    use tracing_subscriber::filter::Targets;

    use super::*;

    fn logs_debug(filter: &str, target: &str) -> bool {
        let targets: Targets = with_current_paths(filter).parse().unwrap();
        targets.would_enable(target, &Level::DEBUG)
    }

    #[test]
    fn a_released_filter_selects_the_same_lines() {
        let filter = "info,strandline_hosting::partition::export=warn,strandline_hosting::partition=debug,\
                      strandline_broker::followers::restart=debug";
        for (target, is_debug) in [
            ("strandline_hosting::tiering::upload", true),
            ("strandline_hosting::work::scheduler", false),
            ("strandline_hosting::export::captured", false),
            ("strandline_broker::replication::followers::restart", true),
            ("strandline_broker::replication::followers", false),
        ] {
            assert_eq!(logs_debug(filter, target), is_debug, "{target}");
        }
    }

    #[test]
    fn an_old_name_its_prefixes_and_its_parents_select_the_module() {
        for (name, modules) in MOVED {
            for (old, new) in *modules {
                let target = format!("{name}::{new}");
                for length in 1..=old.len() {
                    let logger = format!("{name}::{}", &old[..length]);
                    assert!(
                        logs_debug(&format!("info,{logger}=debug"), &target),
                        "{logger}"
                    );
                    assert!(
                        !logs_debug(&format!("debug,{logger}=info"), &target),
                        "{logger}"
                    );
                }
                let without_level = format!("info,{name}::{old}");
                assert!(logs_debug(&without_level, &target), "{without_level}");
            }
        }
    }

    #[test]
    fn the_later_of_the_old_and_the_current_name_wins() {
        let old = "strandline_broker::heartbeat";
        let new = "strandline_broker::cluster::heartbeat";
        assert!(logs_debug(&format!("{new}=info,{old}=debug"), new));
        assert!(!logs_debug(&format!("{old}=debug,{new}=info"), new));
    }

    #[test]
    fn a_translation_keeps_the_span() {
        assert_eq!(
            with_current_paths("strandline_broker::heartbeat[run{id=1}]=debug"),
            "strandline_broker::heartbeat[run{id=1}]=debug,\
             strandline_broker::cluster::heartbeat[run{id=1}]=debug"
        );
    }

    #[test]
    fn every_current_path_exists() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        for (name, modules) in MOVED {
            let folder = name.trim_start_matches("strandline_").replace('_', "-");
            for (_, new) in *modules {
                let file = format!("{folder}/src/{}.rs", new.replace("::", "/"));
                let exists =
                    root.join(&file).is_file() || root.join("crates").join(&file).is_file();
                assert!(exists, "{name}::{new}");
            }
        }
    }
}
