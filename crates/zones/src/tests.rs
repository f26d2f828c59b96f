//! Responses from a leader to a follower, through a store with faults.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use strandline_bucket::testing::{self, Fault, FaultyStore, On};
use strandline_bucket::{Bucket, BucketOptions};
use strandline_env::{Clock, Pool, PoolOptions};
use strandline_telemetry::MetricsRegistry;
use strandline_types::BrokerId;

use crate::envelope::Content;
use crate::{Envelope, Inbox, ParcelOptions, Parcels, TransferError, pack};

const LEADER: BrokerId = BrokerId(1);
const SECRET: &[u8] = b"a value that must not reach the bucket ";

struct Pair {
    store: Arc<FaultyStore>,
    bucket: Arc<Bucket>,
    leader: Arc<Parcels>,
    follower: Arc<Parcels>,
    inbox: Inbox,
    cpu: Pool,
}

fn response(bytes: usize) -> Vec<u8> {
    SECRET.repeat(bytes / SECRET.len())
}

impl Pair {
    fn new() -> Self {
        let (store, bucket) = testing::faulty();
        let [leader, follower] = [LEADER, BrokerId(2)].map(|node_id| {
            let options = ParcelOptions {
                bucket: Arc::clone(&bucket),
                client: BucketOptions::default(),
                cluster_id: "cluster",
                node_id,
                memory_bytes: 1 << 20,
            };
            Parcels::new(options, &MetricsRegistry::new())
        });
        let pool = PoolOptions {
            name: "cpu",
            threads: 1,
            queue: 1,
            niceness: 0,
        };
        Self {
            store,
            bucket,
            leader,
            follower,
            inbox: Inbox::default(),
            cpu: Pool::start(&pool).unwrap(),
        }
    }

    async fn send(&self, bytes: usize) -> Envelope {
        let turn = self.leader.turn(BrokerId(2)).await;
        let envelope = pack(response(bytes), None, true).unwrap();
        self.leader.send(turn, envelope).await
    }

    async fn open(&mut self, envelope: Envelope) -> Result<Bytes, TransferError> {
        let bytes = envelope.encode().concat();
        self.inbox
            .open(bytes.into(), LEADER, Some(&*self.follower), &self.cpu)
            .await
    }

    fn offers_parcels(&mut self) -> bool {
        self.inbox.offer(Some(&self.follower)).has_parcels
    }

    async fn keys(&self) -> Vec<String> {
        let all = self.bucket.list("", None).await.unwrap();
        all.into_iter().map(|object| object.key).collect()
    }
}

async fn run_for(parcels: &Parcels, seconds: u64, must_sweep: bool) {
    let work = parcels.maintain(|| must_sweep);
    let _ = Clock::system()
        .timeout(Duration::from_secs(seconds), work)
        .await;
}

// Z-4, Z-5
#[tokio::test(start_paused = true)]
async fn a_large_response_travels_encrypted_through_the_bucket() {
    let mut pair = Pair::new();
    let small = pair.send(300_000).await;
    assert!(pair.keys().await.is_empty());
    assert!(pair.open(small).await.unwrap() == response(300_000));

    let large = pair.send(9 << 20).await;
    let keys = pair.keys().await;
    assert!(large.clone().encode().concat().len() < 100);
    assert!(keys.len() == 2 && keys.iter().all(|key| key.starts_with("parcels/cluster/1/")));
    for key in keys {
        let stored = pair.bucket.get(&key).await.unwrap();
        assert!(
            !stored[..1000]
                .windows(8)
                .any(|window| window == &SECRET[..8])
        );
    }
    assert!(pair.open(large).await.unwrap() == response(9 << 20));
}

// Z-6
#[tokio::test(start_paused = true)]
async fn the_leader_sends_the_bytes_if_an_upload_fails_or_is_slow() {
    let mut pair = Pair::new();
    let slow = Fault::Slow(Duration::from_millis(1100));
    for fault in [Fault::Before, slow, Fault::After] {
        assert!(pair.leader.is_on());
        pair.store.plan(On::Put, "parcels", [Some(fault)]);
        let envelope = pair.send(400_000).await;
        assert!(matches!(envelope.content, Content::Inline(_)));
        assert!(pair.open(envelope).await.unwrap() == response(400_000));
    }
    pair.store.plan(On::Put, "parcels", [Some(slow)]);
    run_for(&pair.leader, 5, false).await;
    assert!(!pair.leader.is_on());
    run_for(&pair.leader, 5, false).await;
    assert!(pair.leader.is_on());
}

// Z-5, Z-6
#[tokio::test(start_paused = true)]
async fn the_follower_asks_for_bytes_after_a_damaged_slow_or_missing_parcel() {
    let mut pair = Pair::new();
    let slow = Fault::Slow(Duration::from_millis(1100));
    for fault in [Some(Fault::Damage), Some(slow), None] {
        assert!(pair.offers_parcels());
        let envelope = pair.send(400_000).await;
        match fault {
            Some(fault) => pair.store.plan(On::Get, "parcels", [Some(fault)]),
            None => pair.bucket.delete_many(&pair.keys().await).await.unwrap(),
        }
        assert!(pair.open(envelope).await.is_err() && pair.inbox.has_lost_parcel());
        assert!(!pair.offers_parcels());
    }
    assert!(!pair.offers_parcels() && pair.leader.is_on());
    run_for(&pair.follower, 5, false).await;
    assert!(pair.offers_parcels());
}

// Z-6
#[tokio::test(start_paused = true)]
async fn a_store_that_stays_slow_is_left_although_it_works() {
    let mut pair = Pair::new();
    let slow = Some(Fault::Slow(Duration::from_millis(700)));
    pair.store.plan(On::Put, "parcels", [slow; 3]);
    pair.store.plan(On::Get, "parcels", [slow; 4]);
    for _ in 0..3 {
        assert!(pair.leader.is_on() && pair.offers_parcels());
        let envelope = pair.send(400_000).await;
        assert!(pair.open(envelope).await.unwrap() == response(400_000));
    }
    run_for(&pair.follower, 5, false).await;
    assert!(!pair.leader.is_on() && !pair.offers_parcels());
}

// Z-7
#[tokio::test(start_paused = true)]
async fn a_follower_without_memory_asks_for_bytes_once() {
    let mut pair = Pair::new();
    let follower = Arc::clone(&pair.follower);
    let envelope = pair.send(400_000).await;
    let _other = follower.room_to_download(500_000).await;
    assert!(matches!(
        pair.open(envelope).await,
        Err(TransferError::NoRoom)
    ));
    assert!(!pair.offers_parcels() && pair.offers_parcels());
}

// Z-7
#[tokio::test]
async fn responses_share_a_memory_limit() {
    let leader = Pair::new().leader;
    let held = [(); 2].map(|()| leader.reserve(leader.response_bytes()).unwrap());
    assert!(leader.reserve(leader.response_bytes()).is_none());
    drop(held);
    assert!(leader.reserve(leader.response_bytes()).is_some());
}

// Z-8
#[tokio::test(start_paused = true)]
async fn a_writer_deletes_its_parcels_after_a_minute() {
    let pair = Pair::new();
    pair.send(400_000).await;
    run_for(&pair.leader, 55, false).await;
    assert_eq!(pair.keys().await.len(), 1);
    run_for(&pair.leader, 15, false).await;
    assert!(pair.keys().await.is_empty());
}

// Z-8
#[tokio::test(start_paused = true)]
async fn only_the_cut_coordinator_sweeps_and_only_old_parcels_of_its_cluster() {
    for (age_ms, must_sweep, left) in [(500_000, true, 2), (700_000, false, 2), (700_000, true, 1)]
    {
        let (clock, time) = Clock::manual_with_real_waits(Clock::system().now_ms() + age_ms);
        let options = BucketOptions {
            clock,
            ..testing::options()
        };
        let bucket = Bucket::over_store(FaultyStore::in_memory(), options, &mut Default::default());
        for key in ["parcels/cluster/7/a", "parcels/cluster2/7/a"] {
            bucket.put(key, Bytes::new()).await.unwrap();
        }
        let options = ParcelOptions {
            bucket: Arc::clone(&bucket),
            client: BucketOptions::default(),
            cluster_id: "cluster",
            node_id: LEADER,
            memory_bytes: 0,
        };
        run_for(
            &Parcels::new(options, &MetricsRegistry::new()),
            700,
            must_sweep,
        )
        .await;
        assert_eq!(bucket.list("", None).await.unwrap().len(), left);
        drop(time);
    }
}
