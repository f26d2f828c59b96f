//! Tests of when the cleaner compacts a log, and of how it resumes.

use std::sync::Arc;

use strandline_log::{CleanerOptions, LogCleaner, LogConfig};

use super::view::{offsets, table, uncommitted};
use super::{clean, cleaner, compacted, keyed, roll_and_clean};
use crate::support::Fixture;

// L-40: the active segment is never cleaned
#[test]
fn active_segment_is_not_cleaned() {
    let fixture = Fixture::new(compacted(), 0);
    fixture.put(keyed(&[("a", Some("1"))]));
    fixture.put(keyed(&[("a", Some("2"))]));
    assert!(clean(fixture.log(), 0).is_none());
    fixture.log().appender().roll(0).unwrap();
    fixture.put(keyed(&[("a", Some("3"))]));
    fixture.sealed();
    clean(fixture.log(), 0).unwrap();
    // Records in the active segment do not supersede older records yet.
    assert_eq!(offsets(&uncommitted(fixture.log(), 0)), [1, 2]);
    let delete = LogConfig {
        compact: false,
        ..compacted()
    };
    fixture.log().update_config(delete);
    fixture.log().appender().roll(0).unwrap();
    fixture.sealed();
    assert!(clean(fixture.log(), 0).is_none());
}

// L-40
#[test]
fn dirty_ratio_and_lags_decide_when_to_clean() {
    let config = LogConfig {
        min_cleanable_dirty_ratio: 0.5,
        min_compaction_lag_ms: 500,
        ..compacted()
    };
    let fixture = Fixture::new(config.clone(), 0);
    let put = |value| fixture.put(keyed(&[("a", Some(value)), ("b", Some(value))])); // times 1000, 1001
    put("1");
    fixture.log().appender().roll(0).unwrap();
    fixture.sealed();
    assert!(clean(fixture.log(), 1500).is_none());
    clean(fixture.log(), 1501).unwrap();
    put("2");
    fixture.log().appender().roll(0).unwrap();
    fixture.sealed();
    assert!(clean(fixture.log(), 9000).is_none()); // the dirty ratio does not exceed 0.5
    let status = cleaner().status(&[Arc::clone(fixture.log())], 9000);
    assert_eq!(
        (status.max_dirty_ratio, status.max_compaction_delay_ms),
        (0.5, 0)
    );
    let strict = LogConfig {
        max_compaction_lag_ms: 3000,
        ..config
    };
    fixture.log().update_config(strict);
    assert!(clean(fixture.log(), 4001).is_none());
    clean(fixture.log(), 4002).unwrap();
    assert_eq!(offsets(&uncommitted(fixture.log(), 0)), [2, 3]);
}

// L-40: `max.compaction.lag.ms` also applies to an idle partition.
#[test]
fn max_compaction_lag_rolls_the_active_segment() {
    let config = LogConfig {
        max_compaction_lag_ms: 1000,
        min_cleanable_dirty_ratio: 1.0,
        ..compacted()
    };
    let fixture = Fixture::new(config, 0);
    fixture.put(keyed(&[("a", Some("1")), ("a", Some("2"))])); // arrived at 0
    assert!(clean(fixture.log(), 1000).is_none());
    clean(fixture.log(), 2101);
    fixture.sealed();
    let found = || offsets(&uncommitted(fixture.log(), 0));
    if found() != [1] {
        clean(fixture.log(), 2101).unwrap(); // the first attempt ran before the roll finished
    }
    assert_eq!(found(), [1]);
}

// L-41: with a small map, a round cleans a prefix and the next round continues from there.
#[test]
fn a_small_map_needs_more_rounds_and_loses_nothing() {
    let fixture = Fixture::new(compacted(), 0);
    for round in 0..3 {
        for key in 0..20 {
            let key = format!("k{key}");
            let value = round.to_string();
            fixture.put(keyed(&[(&key, Some(&value)), (&key, Some(&value))]));
        }
    }
    fixture.log().appender().roll(0).unwrap();
    fixture.sealed();
    let small = LogCleaner::new(CleanerOptions {
        dedupe_buffer_bytes: 20 * 8,
        ..CleanerOptions::default()
    });
    let mut rounds = 0;
    while let Some(report) = small
        .clean_dirtiest(&[Arc::clone(fixture.log())], 0)
        .report()
    {
        assert!(report.map_utilization <= 1.0);
        rounds += 1;
        assert!(rounds < 100);
        let table = table(&uncommitted(fixture.log(), 0));
        assert!(table.len() == 20 && table.values().all(|v| v == "2"));
    }
    assert!(rounds > 5, "{rounds}");
    assert!(uncommitted(fixture.log(), 0).len() < 60);
}

// L-46, L-49
#[test]
fn cleaning_continues_after_retention_deletes_segments() {
    let config = LogConfig {
        delete: true,
        retention_bytes: 600,
        ..compacted()
    };
    let mut fixture = Fixture::new(config, 0);
    let value = "x".repeat(100);
    for round in 0..12 {
        fixture.put(keyed(&[
            (&format!("k{round}"), Some(&value)),
            ("same", Some("1")),
        ]));
    }
    roll_and_clean(&fixture, 0);
    let before = uncommitted(fixture.log(), 0);
    let outcome = fixture.log().retention().apply(0, None).unwrap();
    assert!(outcome.deleted_segments > 0 && outcome.log_start_offset > 0);
    assert_eq!(fixture.log().log_start_offset(), outcome.log_start_offset);
    let start = outcome.log_start_offset;
    let left: Vec<_> = before
        .iter()
        .filter(|r| r.offset >= start)
        .cloned()
        .collect();
    assert_eq!(uncommitted(fixture.log(), start), left);
    fixture.reopen_after_crash();
    assert_eq!(uncommitted(fixture.log(), start), left);
    fixture.put(keyed(&[("same", Some("2"))]));
    roll_and_clean(&fixture, 0);
    let table = table(&uncommitted(fixture.log(), start));
    assert_eq!(table["same"], "2");
}

// L-49: cleaner-offset-checkpoint uses Kafka's format.
#[test]
fn the_checkpoint_names_the_first_dirty_offset() {
    let mut fixture = Fixture::new(compacted(), 0);
    fixture.put(keyed(&[("a", Some("1")), ("a", Some("2"))]));
    roll_and_clean(&fixture, 0);
    let path = fixture.temp.path().join("cleaner-offset-checkpoint");
    let text = || std::fs::read_to_string(&path).unwrap();
    assert_eq!(text(), "0\n1\nflights 3 2\n");
    fixture.reopen_cleanly();
    assert_eq!(text(), "0\n1\nflights 3 2\n");
    assert!(clean(fixture.log(), 0).is_none()); // the checkpoint marks the log as clean
    fixture.close();
    std::fs::write(&path, "0\n1\nflights 3 99\n").unwrap();
    fixture.load();
    assert!(clean(fixture.log(), 0).is_some()); // a checkpoint past the log end is ignored
    fixture.log().lifecycle().delete().unwrap();
    fixture.dir().checkpoint().unwrap();
    assert_eq!(text(), "0\n0\n");
}

#[test]
fn a_stopped_cleaner_leaves_the_log_as_it_was() {
    let fixture = Fixture::new(compacted(), 0);
    fixture.put(keyed(&[("a", Some("1")), ("a", Some("2"))]));
    fixture.log().appender().roll(0).unwrap();
    fixture.sealed();
    let cleaner = cleaner();
    cleaner.stop();
    assert!(
        cleaner
            .clean_dirtiest(&[Arc::clone(fixture.log())], 0)
            .report()
            .is_none()
    );
    assert_eq!(offsets(&uncommitted(fixture.log(), 0)), [0, 1]);
    assert!(fixture.files_with(".log.cleaned").is_empty());
    clean(fixture.log(), 0).unwrap();
    assert_eq!(offsets(&uncommitted(fixture.log(), 0)), [1]);
}
