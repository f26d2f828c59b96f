//! Tests a single-voter quorum through the `Metadata` handle, using a real directory.

#![allow(clippy::disallowed_methods, reason = "tests may use the real time")]
#![allow(
    clippy::unwrap_used,
    reason = "helpers of tests, outside test functions"
)]

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use strandline_metadata::{
    BrokerRegistration, ConfigMap, ConfigResource, ConfigValidator, ConfigsImage, CreateTopics,
    Listener, Metadata, MetadataOptions, NewTopic, OpenError, ReplicaRules, RequestError,
};
use strandline_types::{BrokerId, METADATA_VERSION, SecurityProtocol};
use uuid::Uuid;

/// A validator that accepts `retention.ms` (a number), `cleanup.policy` (a list) and `avoided.thread`
/// (the id of any thread but its own).
#[derive(Debug)]
struct Validator;

impl ConfigValidator for Validator {
    fn validate(
        &self,
        _resource: &ConfigResource,
        overrides: &ConfigMap,
        _configs: &ConfigsImage,
    ) -> Result<ConfigMap, RequestError> {
        for (name, value) in overrides {
            let known = match name.as_str() {
                "retention.ms" => value.parse::<i64>().is_ok(),
                "cleanup.policy" => true,
                "avoided.thread" => *value != thread_id(),
                _ => false,
            };
            if !known {
                return Err(RequestError::InvalidConfig(format!("{name} = {value}")));
            }
        }
        Ok(overrides.clone())
    }

    fn list_default(&self, _resource: &ConfigResource, name: &str) -> Option<String> {
        (name == "cleanup.policy").then(|| "delete".to_owned())
    }

    fn replica_rules(&self) -> ReplicaRules {
        ReplicaRules {
            min_in_sync: 1,
            allows_unclean_election: false,
        }
    }
}

fn thread_id() -> String {
    format!("{:?}", std::thread::current().id())
}

fn options(dir: &Path) -> MetadataOptions {
    let mut options = MetadataOptions::new(dir.to_path_buf(), BrokerId(1), Arc::new(Validator));
    options.bootstrap_features = vec![(METADATA_VERSION.to_owned(), 4)];
    options
}

fn broker() -> BrokerRegistration {
    BrokerRegistration {
        broker_id: BrokerId(1),
        incarnation_id: Uuid::new_v4(),
        listeners: vec![Listener {
            name: "PLAINTEXT".to_owned(),
            host: "127.0.0.1".to_owned(),
            port: 9092,
            security_protocol: SecurityProtocol::Plaintext,
        }],
        rack: None,
        log_dirs: vec![Uuid::new_v4()],
        features: vec![strandline_metadata::SupportedFeature {
            name: METADATA_VERSION.to_owned(),
            min: 1,
            max: 30,
        }],
        fenced: false,
        last_epoch: -1,
        vouches_for: Vec::new(),
        retention: None,
        defaults: Vec::new(),
    }
}

fn topic(name: &str, num_partitions: i32) -> NewTopic {
    NewTopic {
        name: name.to_owned(),
        num_partitions,
        replication_factor: 1,
        configs: vec![("retention.ms".to_owned(), Some("5".to_owned()))],
        ..NewTopic::default()
    }
}

async fn create(metadata: &Metadata, topics: Vec<NewTopic>) {
    let request = CreateTopics {
        topics,
        ..CreateTopics::default()
    };
    for result in metadata.create_topics(request).await.unwrap() {
        result.unwrap();
    }
}

// W-13: this runtime's only worker is the test's thread.
#[tokio::test]
async fn the_controller_decides_outside_the_async_workers() {
    let dir = tempfile::tempdir().unwrap();
    let metadata = Metadata::open(options(dir.path())).await.unwrap();
    metadata.register_broker(broker()).await.unwrap();
    let mut new = topic("a", 1);
    new.configs = vec![("avoided.thread".to_owned(), Some(thread_id()))];
    create(&metadata, vec![new]).await;
    metadata.shutdown().await;
}

//
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restart_keeps_the_metadata_and_bumps_leader_epochs() {
    let dir = tempfile::tempdir().unwrap();
    let metadata = Metadata::open(options(dir.path())).await.unwrap();
    let cluster_id = metadata.cluster_id().to_owned();
    assert_eq!(cluster_id.len(), 22);
    let first_epoch = metadata.register_broker(broker()).await.unwrap();
    create(&metadata, vec![topic("a", 3), topic("b", 1)]).await;
    let before = metadata.image();
    assert_eq!(before.topics().len(), 2);
    metadata.shutdown().await;

    let metadata = Metadata::open(options(dir.path())).await.unwrap();
    assert_eq!(metadata.cluster_id(), cluster_id);
    let image = metadata.image();
    assert_eq!(image.features().level(METADATA_VERSION), 4);
    assert_eq!(image.topics().by_name("a"), before.topics().by_name("a"));
    assert_eq!(image.configs().topic("a"), before.configs().topic("a"));
    assert_eq!(image.cluster(), before.cluster());

    let offset = metadata.image().offset();
    let second_epoch = metadata.register_broker(broker()).await.unwrap();
    assert!(second_epoch > first_epoch);
    let image = metadata.image();
    assert_eq!(
        image.offset(),
        offset + 1,
        "a registration takes one entry for any number of partitions"
    );
    for topic in image.topics().iter() {
        for partition in topic.partitions() {
            assert_eq!(partition.leader, Some(BrokerId(1)));
            assert_eq!((partition.leader_epoch, partition.partition_epoch), (1, 1));
        }
    }
    strandline_metadata::check_invariants(&image).unwrap();
    metadata.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_wrong_directory_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let metadata = Metadata::open(options(dir.path())).await.unwrap();
    let cluster_id = metadata.cluster_id().to_owned();
    let second = Metadata::open(options(dir.path())).await;
    assert!(matches!(second, Err(OpenError::Locked(_))), "{second:?}");
    metadata.shutdown().await;

    let mut other = options(dir.path());
    other.cluster_id = Some("AAAAAAAAAAAAAAAAAAAAAQ".to_owned());
    let error = Metadata::open(other).await.unwrap_err().to_string();
    assert!(
        error.contains(&cluster_id) && error.contains("AAAAAAAAAAAAAAAAAAAAAQ"),
        "{error}"
    );

    let mut other = options(dir.path());
    other.node_id = BrokerId(2);
    let error = Metadata::open(other).await.unwrap_err();
    assert!(
        matches!(
            error,
            OpenError::WrongNode {
                found: 1,
                expected: 2,
                ..
            }
        ),
        "{error}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn open_does_not_wait_for_an_election_timeout() {
    let dir = tempfile::tempdir().unwrap();
    let mut fastest = Duration::MAX;
    for _ in 0..3 {
        let start = Instant::now();
        let metadata = Metadata::open(options(dir.path())).await.unwrap();
        fastest = fastest.min(start.elapsed());
        metadata.register_broker(broker()).await.unwrap();
        metadata.shutdown().await;
    }
    // Use the fastest of three runs, because the machine may stall. An election timeout would take
    // at least 700 ms.
    assert!(fastest < Duration::from_millis(500), "{fastest:?}");
}

fn snapshots(dir: &Path) -> Vec<std::path::PathBuf> {
    let entries = std::fs::read_dir(dir.join("snapshots")).unwrap();
    let paths = entries.map(|entry| entry.unwrap().path());
    paths
        .filter(|path| path.extension().is_some_and(|end| end == "snapshot"))
        .collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restart_continues_from_a_snapshot() {
    let dir = tempfile::tempdir().unwrap();
    let mut options = options(dir.path());
    options.snapshot_entries = 20;
    let metadata = Metadata::open(options.clone()).await.unwrap();
    metadata.register_broker(broker()).await.unwrap();
    let mut count = 0;
    // The snapshot is written in the background.
    while snapshots(dir.path()).is_empty() || count < 50 {
        create(&metadata, vec![topic(&format!("topic-{count}"), 2)]).await;
        count += 1;
        assert!(count < 5000, "no snapshot");
    }
    let before = metadata.image();
    metadata.shutdown().await;

    let metadata = Metadata::open(options.clone()).await.unwrap();
    let image = metadata.image();
    assert!(image.topics().iter().eq(before.topics().iter()));
    assert!(image.configs().iter().eq(before.configs().iter()));
    strandline_metadata::check_invariants(&image).unwrap();
    metadata.shutdown().await;

    let snapshot = snapshots(dir.path()).pop().unwrap();
    let mut bytes = std::fs::read(&snapshot).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(&snapshot, bytes).unwrap();
    let error = Metadata::open(options).await.unwrap_err();
    assert!(
        matches!(&error, OpenError::Corrupt { path, .. } if *path == snapshot),
        "{error}"
    );
}

// D-15
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cancelled_request_still_completes_in_order() {
    let dir = tempfile::tempdir().unwrap();
    let metadata = Metadata::open(options(dir.path())).await.unwrap();
    metadata.register_broker(broker()).await.unwrap();
    for round in 0..20 {
        let name = format!("topic-{round}");
        let request = || CreateTopics {
            topics: vec![topic(&name, 1)],
            ..CreateTopics::default()
        };
        let abandoned = tokio::time::timeout(Duration::ZERO, metadata.create_topics(request()));
        drop(abandoned.await);
        let mut replies = metadata.create_topics(request()).await.unwrap();
        let reply = replies.remove(0);
        // Exactly one of the two requests created the topic.
        assert!(
            matches!(reply, Ok(_) | Err(RequestError::TopicAlreadyExists(_))),
            "{reply:?}"
        );
    }
    assert_eq!(metadata.image().topics().len(), 20);
    metadata.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_requests_are_decided_one_after_the_other() {
    let dir = tempfile::tempdir().unwrap();
    let metadata = Metadata::open(options(dir.path())).await.unwrap();
    let epoch = metadata.register_broker(broker()).await.unwrap();
    let mut tasks = tokio::task::JoinSet::new();
    for task in 0..50 {
        let metadata = metadata.clone();
        tasks.spawn(async move {
            let block = metadata
                .allocate_producer_ids(BrokerId(1), epoch, 0)
                .await
                .unwrap();
            let request = CreateTopics {
                topics: vec![topic("same", 1)],
                ..CreateTopics::default()
            };
            let created = metadata
                .create_topics(request)
                .await
                .unwrap()
                .remove(0)
                .is_ok();
            assert!(metadata.image().topics().by_name("same").is_some());
            // M-8: the image contains the result as soon as the request returns.
            let own = format!("own-{task}");
            create(&metadata, vec![topic(&own, 1)]).await;
            assert!(metadata.image().topics().by_name(&own).is_some());
            (block.first, created)
        });
    }
    let mut results = tasks.join_all().await;
    results.sort_unstable();
    let firsts: Vec<_> = results.iter().map(|(first, _)| *first).collect();
    assert_eq!(
        firsts,
        (0..50).map(|block| block * 1000).collect::<Vec<_>>()
    );
    assert_eq!(results.iter().filter(|(_, created)| *created).count(), 1);
    metadata.shutdown().await;
    let late = metadata.allocate_producer_ids(BrokerId(1), epoch, 0).await;
    assert!(
        matches!(late, Err(RequestError::Unavailable(_))),
        "{late:?}"
    );
}

// Two writers would corrupt the directory.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dropped_handle_releases_the_lock_after_its_tasks_end() {
    let dir = tempfile::tempdir().unwrap();
    for _ in 0..5 {
        drop(Metadata::open(options(dir.path())).await.unwrap());
        // The directory stays locked until the quorum's tasks have ended.
        loop {
            match Metadata::open(options(dir.path())).await {
                Ok(metadata) => break metadata.shutdown().await,
                Err(OpenError::Locked(_)) => tokio::task::yield_now().await,
                Err(error) => panic!("{error}"),
            }
        }
    }
}
