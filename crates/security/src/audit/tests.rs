use std::path::Path;

use super::*;

fn files(path: &Path, max_bytes: Option<u64>) -> Option<AuditFiles> {
    let path = path.to_owned();
    Some(AuditFiles { path, max_bytes })
}

fn actor(principal: &Principal) -> Actor<'_> {
    Actor {
        principal: Some(principal),
        peer: SocketAddr::from(([127, 0, 0, 1], 1)),
        listener: "A",
        call: None,
    }
}

fn open(path: &Path) -> (AuditLog, MetricsRegistry) {
    let registry = MetricsRegistry::new();
    let log = AuditLog::open(files(path, None), &registry, Clock::system()).unwrap();
    (log, registry)
}

fn record(log: &AuditLog, event: AuditEvent) {
    record_as(log, event, "a\n\"b", json!({"topic": "t"}));
}

fn record_as(log: &AuditLog, event: AuditEvent, user: &str, details: Value) {
    log.record(event, actor(&Principal::user(user)), || details);
}

fn flushed(log: &AuditLog, path: &Path) -> Vec<Value> {
    log.flush();
    let text = std::fs::read_to_string(path).unwrap();
    let lines = text.lines().map(|line| serde_json::from_str(line).unwrap());
    lines.collect()
}

#[test]
fn a_flood_of_denials_is_counted_and_displaces_no_change() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("audit");
    let (log, registry) = open(&path);
    for _ in 0..2000 {
        record(&log, AuditEvent::Denial);
    }
    record(&log, AuditEvent::Change);
    let lines = flushed(&log, &path);
    let [denials @ .., change, dropped] = &lines[..] else {
        panic!("{lines:?}");
    };
    assert_eq!(change["event"], "change");
    assert_eq!(change["principal"], "User:a\n\"b");
    assert_eq!(change["topic"], "t");
    let count = 2000 - denials.len();
    assert_eq!(dropped["lines"], count);
    let metric = format!("strandline_audit_dropped_lines_total {count}\n");
    assert!(registry.encode().unwrap().contains(&metric));
    record(&log, AuditEvent::Denial);
    assert_eq!(flushed(&log, &path).len(), lines.len() + 1);
}

#[test]
fn huge_names_and_floods_displace_no_line_of_another_principal() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("audit");
    let (log, _) = open(&path);
    for _ in 0..20 {
        let names = vec!["€".repeat(200); 200];
        record_as(
            &log,
            AuditEvent::FailedChange,
            "bob",
            json!({"target": {"settings": names}}),
        );
    }
    record(&log, AuditEvent::FailedChange);
    let lines = flushed(&log, &path);
    assert_eq!(
        lines[0]["target"]["settings"],
        json!(vec!["€".repeat(85); 100])
    );
    assert_eq!((lines.len(), &lines[3]["topic"]), (5, &json!("t")));
}

#[test]
fn lines_of_a_failed_write_are_reported_in_the_next_file() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("audit");
    let (log, _) = open(&path);
    std::fs::remove_file(&path).unwrap();
    std::fs::create_dir(&path).unwrap();
    record(&log, AuditEvent::Login);
    log.flush();
    assert!(AuditLog::open(files(&path, None), &MetricsRegistry::new(), Clock::system()).is_err());
    std::fs::remove_dir(&path).unwrap();
    let lines = flushed(&log, &path);
    assert_eq!((lines.len(), &lines[0]["lines"]), (1, &json!(1)));
}

#[test]
fn a_change_of_many_topics_names_each_of_them() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("audit");
    let (log, _) = open(&path);
    let topics = Topics::from_iter((0..250).map(|number| format!("t{number}")));
    let admin = Principal::user("admin");
    let details = || json!({"result": "success"});
    log.record_about(
        AuditEvent::Change,
        actor(&admin),
        || topics.clone(),
        details,
    );
    let lines = flushed(&log, &path);
    assert!(lines.iter().all(|line| line["result"] == "success"));
    let named = lines.iter().flat_map(|line| line["topics"].as_array());
    assert_eq!(json!(Vec::from_iter(named.flatten())), json!(topics));
}

#[test]
fn rotation_keeps_the_newest_lines_within_the_limit() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("audit.log");
    let limited = files(&path, Some(10_000));
    let log = AuditLog::open(limited, &MetricsRegistry::new(), Clock::system()).unwrap();
    for number in 0..300 {
        record_as(&log, AuditEvent::Change, "a", json!({"number": number}));
        // Some flushes fill several files.
        if number % 50 < 5 {
            log.flush();
        }
    }
    log.flush();
    assert_eq!(dir.path().read_dir().unwrap().count(), 10);
    let older = (1..10).map(|age| dir.path().join(format!("audit.log.{age}")));
    let oldest_first = older.rev().chain([path]);
    let text = String::from_iter(oldest_first.map(|path| std::fs::read_to_string(path).unwrap()));
    assert!((8000..=10_000).contains(&text.len()), "{}", text.len());
    for (line, number) in text.lines().rev().zip((0..300).rev()) {
        assert_eq!(
            serde_json::from_str::<Value>(line).unwrap()["number"],
            number
        );
    }
}
