use strandline_config::{Machine, ReadOptions, Sources};

use super::*;

const OLD: &str = "data/metadata";
const NEW: &str = "logs/strandline.data/metadata";
const OBSERVER: &str = "controller.quorum.voters=9@a:1";
const REFUSED: &str = "zookeeper.connect=z:1";

fn choose(home: &Path, flags: &[&str]) -> Result<Choice, Vec<String>> {
    let flags = ["log.dirs=logs"]
        .iter()
        .chain(flags)
        .map(ToString::to_string)
        .collect();
    let sources = Sources {
        flags,
        ..Sources::default()
    };
    let machine = Machine {
        memory_bytes: 1 << 30,
        processors: 2,
        disk_total_bytes: &|_| 0,
        host_name: "box".into(),
        current_dir: home.into(),
    };
    let [legacy, kafka] = [Semantics::Legacy, Semantics::Kafka].map(|semantics| {
        let has_data = &has_data;
        let (loaded, errors) = BrokerConfig::read(
            &sources,
            &machine,
            ReadOptions {
                semantics,
                has_data,
            },
        );
        let errors = errors.iter().map(ToString::to_string).collect();
        Candidate { loaded, errors }
    });
    Choice::new(legacy, kafka)?.for_start()
}

/// Returns a working directory with these metadata directories, each with or without the marker.
fn home(dirs: &[(&str, bool)]) -> tempfile::TempDir {
    let home = tempfile::tempdir().unwrap();
    for (dir, is_marked) in dirs {
        let dir = home.path().join(dir);
        fs::create_dir_all(dir.join("snapshots")).unwrap();
        fs::write(dir.join("snapshots/1"), "x").unwrap();
        set_settings_marker(&dir, *is_marked).unwrap();
    }
    home
}

#[test]
fn stored_metadata_decides_the_meaning() {
    let semantics = |dirs: &[_], flags: &[_]| {
        Some(
            choose(home(dirs).path(), flags)
                .ok()?
                .loaded()
                .config
                .semantics,
        )
    };
    assert_eq!(semantics(&[], &[]), Some(Semantics::Kafka));
    assert_eq!(semantics(&[(OLD, true)], &[]), Some(Semantics::Kafka));
    assert_eq!(semantics(&[(OLD, false)], &[]), Some(Semantics::Legacy));
    assert_eq!(
        semantics(&[(OLD, false)], &[REFUSED]),
        Some(Semantics::Legacy)
    );
    assert_eq!(semantics(&[], &[REFUSED]), None);
    assert_eq!(semantics(&[(NEW, true)], &[REFUSED, OBSERVER]), None);
    assert_eq!(semantics(&[(OLD, false), (NEW, true)], &[]), None);
    assert_eq!(
        semantics(&[("logs", true)], &["metadata.log.dir=logs"]),
        None
    );
}

#[test]
fn an_empty_node_follows_its_cluster() {
    let home = home(&[]);
    let refused = choose(home.path(), &[OBSERVER, REFUSED]).unwrap();
    assert_eq!(refused.loaded().config.semantics, Semantics::Legacy);
    assert!(refused.switch().unwrap_err()[0].contains("zookeeper.connect"));
    let older = choose(home.path(), &[OBSERVER])
        .unwrap()
        .legacy_if(|_| true)
        .unwrap();
    assert_eq!(older.current.dir(), home.path().join(OLD));
    assert!(older.switch().is_err());
}

#[test]
fn an_observer_without_a_stored_image_keeps_its_meaning() {
    let home = home(&[(OLD, false)]);
    fs::remove_file(home.path().join(OLD).join("snapshots/1")).unwrap();
    let choice = choose(home.path(), &[OBSERVER]).unwrap();
    assert_eq!(choice.loaded().config.semantics, Semantics::Legacy);
}
