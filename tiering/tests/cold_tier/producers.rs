//! A large state of the producers is stored once, and a new replica gets all of it. Rules: S-31.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use bytes::{BufMut, Bytes};
use strandline_bucket::{Bucket, ObjectInfo};
use strandline_simulation::Random;
use strandline_types::Offset;

use crate::released::copy;
use crate::support::{
    Leader, Log, Spec, bucket, expire_below, faulty, id, lead, merge_limits, small, tier,
};

/// A leader, and the last offset and the open transaction of each producer.
struct World {
    bucket: Arc<Bucket>,
    leader: Leader,
    epoch: i32,
    log: Log,
    producers: BTreeMap<i64, (Offset, Offset)>,
}

async fn open(bucket: &Arc<Bucket>, epoch: i32) -> Leader {
    lead(&tier(small(bucket)), id(0), epoch).await
}

impl World {
    async fn new(producers: i64) -> Self {
        let (_, bucket) = faulty();
        let leader = open(&bucket, 0).await;
        let producers = (0..producers).map(|id| (id, (0, -1))).collect();
        Self {
            bucket,
            leader,
            epoch: 0,
            log: Log::default(),
            producers,
        }
    }

    fn snapshot(&self) -> Bytes {
        let mut body = (self.producers.len() as i32).to_be_bytes().to_vec();
        for (id, (last_offset, first_open)) in &self.producers {
            body.put_i64(*id);
            body.put_bytes(0, 6);
            body.put_i64(*last_offset);
            body.put_bytes(0, 16);
            body.put_i64(*first_open);
        }
        [&[0, 1][..], &crc32c::crc32c(&body).to_be_bytes(), &body]
            .concat()
            .into()
    }

    /// Returns the size of the segment object.
    async fn upload(&mut self) -> u64 {
        self.log.push(&[Spec::plain(10, 20, 0)]);
        let mut source = self.log.source(self.log.segments.len() - 1);
        source.snapshot = self.snapshot();
        self.leader
            .upload(Arc::new(source), self.log.next, 0)
            .await
            .unwrap()
            .entry
            .object_bytes
    }

    async fn change_leader(&mut self) {
        self.epoch += 1;
        self.leader = open(&self.bucket, self.epoch).await;
    }

    async fn parts(&self) -> Vec<ObjectInfo> {
        let mut all = self.bucket.list("", None).await.unwrap();
        all.retain(|object| object.key.contains("/producers/"));
        all
    }

    async fn assert_state(&self) {
        let replica = open(&self.bucket, 0).await;
        let (found, _) = replica
            .producers()
            .state_at(self.log.next)
            .await
            .unwrap()
            .unwrap();
        assert!(
            found == self.snapshot(),
            "{} bytes instead of {}",
            found.len(),
            self.snapshot().len()
        );
        let open = self
            .producers
            .values()
            .filter(|producer| producer.1 >= 0)
            .count();
        assert_eq!(
            replica
                .producers()
                .open_transactions_at(self.log.next)
                .await
                .unwrap()
                .len(),
            open
        );
    }
}

#[tokio::test(start_paused = true)]
async fn idle_producers_are_stored_once_and_outlive_their_records() {
    let mut world = World::new(10_000).await;
    for _ in 0..4 {
        assert!(world.upload().await < 2000);
        world.change_leader().await;
    }
    world.leader.sweeper().sweep(world.epoch, 0).await.unwrap();
    world.leader.expire(0, expire_below(30)).await.unwrap();
    world.leader.expire(0, expire_below(30)).await.unwrap();
    assert_eq!(world.parts().await.len(), 1);
    world.assert_state().await;
    for _ in 0..2 {
        world.leader.expire(0, expire_below(40)).await.unwrap();
    }
    assert_eq!(world.parts().await, []);
}

#[tokio::test(start_paused = true)]
async fn a_damaged_part_is_reported_and_the_next_upload_replaces_it() {
    let mut world = World::new(10_000).await;
    world.upload().await;
    let key = world.parts().await.remove(0).key;
    world
        .bucket
        .put(&key, Bytes::from_static(b"damaged"))
        .await
        .unwrap();
    assert!(
        world
            .leader
            .producers()
            .state_at(world.log.next)
            .await
            .unwrap_err()
            .is_corruption()
    );
    world.leader.producers().check().await.unwrap();
    world.upload().await;
    world.assert_state().await;
}

#[tokio::test(start_paused = true)]
async fn a_missing_part_costs_only_its_producers_until_the_next_upload() {
    let mut world = World::new(10_000).await;
    world.upload().await;
    world.producers.insert(10_000, (10, 10));
    world.upload().await;
    let keys = [world.parts().await.remove(0).key];
    world.bucket.delete_many(&keys).await.unwrap();
    let (rest, lost) = world
        .leader
        .producers()
        .snapshot_at(world.log.next)
        .await
        .unwrap()
        .unwrap();
    assert_eq!(
        (rest.len(), lost.unwrap().damaged_key()),
        (10 + 46, Some(&*keys[0]))
    );
    world.upload().await;
    world.assert_state().await;
}

/// The sample stands for the buckets of every release with producer objects, so it must never change.
#[tokio::test]
async fn a_stored_sample_has_all_its_producers() {
    let sample = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/producers/layers-1");
    let folder = tempfile::tempdir().unwrap();
    let is_missing = !sample.exists();
    let mut world = World::new(400).await;
    world.bucket = bucket(&format!(
        "file://{}",
        if is_missing { &sample } else { folder.path() }.display()
    ));
    if is_missing {
        world.change_leader().await;
        world.log.next = 10;
        world.upload().await;
    }
    world.producers.remove(&7);
    world.producers.extend([(8, (20, -1)), (400, (21, 21))]);
    if is_missing {
        world.upload().await;
        panic!("the sample was missing");
    }
    copy(&sample, folder.path());
    world.log.next = 30;
    assert_eq!(world.parts().await.len(), 1);
    world.assert_state().await;
}

#[tokio::test(start_paused = true)]
async fn random_histories_keep_the_exact_state_in_few_parts() {
    for seed in 0..4 {
        let mut world = World::new(2000).await;
        let mut random = Random::new(seed);
        let mut next_id = 2000;
        for _ in 0..40 {
            let offset = world.log.next;
            for _ in 0..1 << random.below(10) {
                let id = if random.below(3) == 0 {
                    random.below(next_id)
                } else {
                    next_id
                };
                world.producers.insert(
                    id as i64,
                    (
                        offset,
                        if random.below(100) == 0 {
                            offset + next_id as i64
                        } else {
                            -1
                        },
                    ),
                );
                next_id += 1;
            }
            match random.below(10) {
                0 => world
                    .producers
                    .retain(|_, producer| producer.0 + 50 > offset),
                1 => world
                    .producers
                    .values_mut()
                    .for_each(|producer| producer.1 = -1),
                2 => world.change_leader().await,
                _ => {}
            }
            let active = world
                .producers
                .values()
                .filter(|producer| producer.0 == offset || producer.1 >= 0)
                .count() as u64;
            assert!(world.upload().await < 46 * active + 20_000);
            world
                .leader
                .merger()
                .merge(merge_limits(2), world.epoch, 0)
                .await
                .unwrap();
            world
                .leader
                .expire(0, expire_below(offset - 20))
                .await
                .unwrap();
            world.assert_state().await;
            assert!(world.parts().await.len() <= 5);
        }
    }
}
