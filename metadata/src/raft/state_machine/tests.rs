use std::path::Path;

use futures::stream;

use super::*;
use crate::raft::types::{Entry, LeaderId, RecordBatch};
use crate::record::{ConfigRecord, ConfigResource, Record};
use crate::tests::fixtures::{CLUSTER, register};

fn machine(dir: &Path) -> StateMachine {
    let (snapshots, found) = SnapshotStore::open(dir, CLUSTER).unwrap();
    StateMachine::new(CLUSTER, snapshots, found)
}

async fn apply(machine: &mut StateMachine, index: u64, records: Vec<Record>) -> io::Result<()> {
    let log_id = LogId {
        leader_id: LeaderId {
            term: 4,
            node_id: 1,
        },
        index,
    };
    let entry = Entry {
        log_id,
        payload: EntryPayload::Normal(RecordBatch(records)),
    };
    machine.apply(stream::iter([Ok((entry, None))])).await
}

fn config(value: &str) -> Record {
    Record::Config(ConfigRecord {
        resource: ConfigResource::default_broker(),
        name: "number".to_owned(),
        value: Some(value.to_owned()),
    })
}

#[tokio::test]
async fn applied_entries_are_published() {
    let dir = tempfile::tempdir().unwrap();
    let mut machine = machine(dir.path());
    let published = machine.published();
    let mut watch = published.subscribe();
    assert_eq!(published.image().offset(), -1);
    apply(&mut machine, 3, vec![config("1")]).await.unwrap();
    assert!(watch.has_changed().unwrap());
    let image = watch.borrow_and_update().clone();
    assert!(Arc::ptr_eq(&image, &published.image()));
    assert_eq!((image.offset(), image.epoch()), (3, 4));
    assert_eq!(image.configs().default_broker().unwrap()["number"], "1");
}

// Treating the entry as fatal would stop every voter, and would do so again after each restart.
#[tokio::test]
async fn inconsistent_entry_is_skipped_entirely() {
    let dir = tempfile::tempdir().unwrap();
    let mut machine = machine(dir.path());
    let topic_id = strandline_types::TopicId::random();
    let remove = Record::RemoveTopic(crate::record::RemoveTopicRecord { topic_id });
    apply(&mut machine, 3, vec![config("1"), remove])
        .await
        .unwrap();
    let image = machine.published().image();
    assert_eq!(image.offset(), 3);
    assert_eq!(image.configs().default_broker(), None);
    apply(&mut machine, 4, vec![config("2")]).await.unwrap();
    let image = machine.published().image();
    assert_eq!(image.configs().default_broker().unwrap()["number"], "2");
}

#[tokio::test]
async fn a_snapshot_is_built_installed_and_found_again() {
    let ours = tempfile::tempdir().unwrap();
    let theirs = tempfile::tempdir().unwrap();
    let mut first = machine(ours.path());
    apply(&mut first, 3, vec![register(1, false), config("1")])
        .await
        .unwrap();
    let mut builder = first.try_create_snapshot_builder(true).await.unwrap();
    // The builder keeps the image that it was made with.
    apply(&mut first, 4, vec![config("2")]).await.unwrap();
    let snapshot = builder.build_snapshot().await.unwrap();
    assert_eq!(snapshot.meta.last_log_id.unwrap().index, 3);

    let mut second = machine(theirs.path());
    let mut watch = second.published().subscribe();
    second
        .install_snapshot(&snapshot.meta, snapshot.snapshot)
        .await
        .unwrap();
    assert_eq!(
        watch
            .borrow_and_update()
            .configs()
            .default_broker()
            .unwrap()["number"],
        "1"
    );
    assert_eq!(
        second.applied_state().await.unwrap().0,
        snapshot.meta.last_log_id
    );
    drop(second);

    let mut again = machine(theirs.path());
    let found = again.get_current_snapshot().await.unwrap().unwrap();
    assert_eq!(found.meta, snapshot.meta);
    assert_eq!(again.published().image().offset(), 3);
    assert_eq!(again.published().image().cluster().alive_ids().len(), 1);
}

// Returning the error would make openraft stop a node that can run without a new snapshot.
#[tokio::test]
async fn a_snapshot_that_cannot_be_written_is_tried_again() {
    let dir = tempfile::tempdir().unwrap();
    let mut machine = machine(dir.path());
    apply(&mut machine, 3, vec![config("1")]).await.unwrap();
    let mut builder = machine.try_create_snapshot_builder(true).await.unwrap();
    let away = dir.path().with_extension("away");
    std::fs::rename(dir.path(), &away).unwrap();
    let build = builder.build_snapshot();
    let mut build = std::pin::pin!(build);
    let half = SNAPSHOT_BACKOFF.base / 2;
    assert!(tokio::time::timeout(half, &mut build).await.is_err());
    std::fs::rename(&away, dir.path()).unwrap();
    let snapshot = build.await.unwrap();
    assert_eq!(snapshot.meta.last_log_id.unwrap().index, 3);
}
