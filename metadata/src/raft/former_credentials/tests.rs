use openraft::EntryPayload;
use openraft::storage::RaftLogStorageExt as _;

use super::*;
use crate::delta::Delta;
use crate::raft::log_store::{LogStore, LogStoreOptions};
use crate::raft::snapshot::{self, SnapshotStore};
use crate::raft::types::{Entry, LeaderId, LogId, RecordBatch, SnapshotMeta};
use crate::record::{ConfigRecord, ConfigResource, ImportRecord, Record};
use crate::tests::fixtures::CLUSTER;

fn access(password: &str) -> String {
    format!(r#"{{"tls":null,"sasl":["PLAIN","{password}"]}}"#)
}

fn import(password: Option<&str>) -> Record {
    Record::Import(Some(Box::new(ImportRecord {
        access: password.map(|password| SourceAccess(access(password))),
        ..ImportRecord::default()
    })))
}

fn image(records: &[Record], offset: i64) -> Image {
    Delta::new(&Image::empty(CLUSTER).after(records).unwrap()).finish(offset, 1)
}

fn id(index: u64) -> LogId {
    LogId::new(
        LeaderId {
            term: 1,
            node_id: 1,
        },
        index,
    )
}

fn entry(index: u64, record: Record) -> Entry {
    Entry {
        log_id: id(index),
        payload: EntryPayload::Normal(RecordBatch(vec![record])),
    }
}

fn snapshot_at(index: u64, records: &[Record]) -> (SnapshotMeta, Vec<u8>) {
    let meta = SnapshotMeta {
        last_log_id: Some(id(index)),
        ..SnapshotMeta::default()
    };
    let bytes = snapshot::encode(&meta, &image(records, index.cast_signed()));
    (meta, bytes)
}

fn has(bytes: &[u8], text: &str) -> bool {
    String::from_utf8_lossy(bytes).contains(text)
}

fn is_in(dir: &Path, text: &str) -> bool {
    let paths = dir.read_dir().unwrap().map(|file| file.unwrap().path());
    paths
        .map(|path| fs::read(path).unwrap())
        .any(|bytes| has(&bytes, text))
}

#[tokio::test]
async fn a_log_loses_only_replaced_credentials_and_continues() {
    for file_bytes in [100, 1 << 20] {
        let dir = tempfile::tempdir().unwrap();
        let options = LogStoreOptions {
            file_bytes,
            cache_bytes: 0,
            ..LogStoreOptions::default()
        };
        let mut log = LogStore::open(dir.path(), options, None).unwrap();
        let entries = (0..).zip(["former", "current", "uncommitted"]);
        let entries =
            Vec::from_iter(entries.map(|(index, password)| entry(index, import(Some(password)))));
        log.blocking_append(entries).await.unwrap();
        fs::write(dir.path().join(COPY), "left by a crash").unwrap();
        let former = FormerCredentials::of(&image(&[import(Some("current"))], 1));
        let erased = log.erase(former).await.unwrap();
        assert!(erased.count == 1 && erased.is_undecided);
        assert!(!is_in(dir.path(), "former") && !is_in(dir.path(), "crash"));

        log.blocking_append([entry(3, Record::Import(None))])
            .await
            .unwrap();
        log.stop();
        let log = LogStore::open(dir.path(), options, None).unwrap();
        let entries = log.read(.., usize::MAX).unwrap().into_iter();
        let records = entries.flat_map(|entry| match entry.payload {
            EntryPayload::Normal(batch) => batch.0,
            _ => Vec::new(),
        });
        let expected = [
            import(None),
            import(Some("current")),
            import(Some("uncommitted")),
            Record::Import(None),
        ];
        assert_eq!(Vec::from_iter(records), expected);
    }
}

#[test]
fn a_snapshot_stays_valid_and_keeps_a_setting_that_looks_like_credentials() {
    let dir = tempfile::tempdir().unwrap();
    let (store, _) = SnapshotStore::open(dir.path(), CLUSTER).unwrap();
    let setting = Record::Config(ConfigRecord {
        resource: ConfigResource::default_broker(),
        name: "name".to_owned(),
        value: Some(access("lookalike")),
    });
    let (meta, bytes) = snapshot_at(5, &[setting.clone(), import(Some("former"))]);
    store.put(&meta, &bytes).unwrap();
    let erase_at = |offset| {
        let former = FormerCredentials::of(&image(&[], offset));
        store.erase(&former, &mut Erased::default()).unwrap();
    };
    erase_at(4);
    assert!(is_in(dir.path(), "former"));
    fs::write(dir.path().join("incoming.tmp"), &bytes[..bytes.len() - 30]).unwrap();
    erase_at(6);
    assert!(!is_in(dir.path(), "former"));
    let (_, found) = SnapshotStore::open(dir.path(), CLUSTER).unwrap();
    assert_eq!(
        found.unwrap().1.records(),
        image(&[setting, import(None)], 5).records()
    );
}

#[test]
fn a_damaged_file_that_was_set_aside_loses_them_too() {
    let (_, whole) = snapshot_at(5, &[import(Some("former"))]);
    let former = FormerCredentials::of(&image(&[], 0)).in_unused_files();
    for damaged in [0, FILE_HEADER_LEN, whole.len() - 1] {
        let mut bytes = whole.clone();
        bytes[damaged] ^= 1;
        former.erase(&mut bytes, &mut Erased::default());
        assert!(!has(&bytes, "former") && has(&bytes, CLUSTER), "{damaged}");
    }
}
