//! Tests of the objects that are written once, and that a lifecycle rule therefore removes.

use strandline_cut_writer::testing::Upkeep;
use strandline_tiering::{CopyMark, RECOVERY_PREFIX};
use strandline_types::BrokerId;

use crate::tests::model::situations::{SETUP, world_of};

const HOUR_MS: u64 = 3_600_000;

#[tokio::test]
async fn the_id_the_run_and_the_mark_return_within_an_hour() {
    let world = world_of(SETUP).await;
    let broker = world.broker();
    let tier = broker.replicas.tier().unwrap();
    let bucket = tier.bucket();
    let mark = CopyMark::Copy { source: None };
    mark.write(bucket, tier.cluster_id()).await.unwrap();
    world.take_cut().await;
    let mut upkeep = Upkeep::default();
    let image = broker.metadata.image();
    upkeep.run_if_due(&broker.host(), tier, &image).await;

    let keys = [
        tier.identity_key(),
        tier.last_run_key_of(BrokerId(broker.config.get().settings.node_id)),
        format!("{RECOVERY_PREFIX}/{}/copy", tier.cluster_id()),
    ];
    let mut contents = Vec::new();
    for key in &keys {
        contents.push(bucket.get(key).await.unwrap());
    }
    bucket.delete_many(&keys).await.unwrap();
    world.advance(HOUR_MS);
    upkeep.run_if_due(&broker.host(), tier, &image).await;
    for (key, content) in keys.iter().zip(contents) {
        assert_eq!(bucket.get(key).await.unwrap(), content, "{key}");
    }
}
