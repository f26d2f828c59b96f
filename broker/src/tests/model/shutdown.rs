//! Tests that a broker ends its background work before it closes the logs, and when it is replaced.

use std::sync::{Arc, mpsc};

use strandline_metadata::{BrokerRegistration, features};
use tokio::sync::watch;

use crate::server::{self, housekeeping};
use crate::tests::model::world::World;

#[tokio::test]
async fn logs_stay_open_until_the_disk_work_has_ended() {
    let world = World::coordinating("group").await;
    let broker = world.broker();
    let log = Arc::clone(&broker.replicas.led()[0].log);
    let (release, gate) = mpsc::channel();
    let mut job = std::pin::pin!(broker.io.run(move || {
        gate.recv().unwrap();
        log.epochs().begin_leadership(100)
    }));
    assert!(futures::poll!(&mut job).is_pending());
    let mut close = std::pin::pin!(server::close(broker));
    tokio::select! {
        () = &mut close => panic!("the logs were closed during the job"),
        () = async { while broker.io.run(|| ()).await.is_ok() {} } => release.send(()).unwrap(),
    }
    close.await;
    job.await.unwrap().unwrap();
}

#[tokio::test]
async fn no_task_outlives_the_logs() {
    let world = World::coordinating("group").await;
    let broker = world.broker();
    broker.tasks.spawn("endless", std::future::pending());
    server::close(broker).await;
    assert_eq!(broker.tasks.running(), 0);
}

#[tokio::test]
async fn replaced_broker_takes_no_leadership_of_its_successor() {
    let world = World::coordinating("group").await;
    let broker = world.broker();
    let partition = Arc::clone(&broker.replicas.led()[0]);
    let epoch = partition.leader_epoch();
    let before = broker.metadata.image();
    let registered = before.cluster().broker(broker.node_id).unwrap();
    let successor = BrokerRegistration {
        broker_id: broker.node_id,
        incarnation_id: strandline_env::random_uuid(),
        listeners: registered.listeners.clone(),
        rack: None,
        log_dirs: Vec::new(),
        features: features::registered(),
        fenced: false,
        last_epoch: -1,
        vouches_for: Vec::new(),
        retention: None,
        defaults: Vec::new(),
    };
    broker.metadata.register_broker(successor).await.unwrap();
    let image = broker.metadata.image();
    let topic = image.topics().by_name(&partition.id.topic).unwrap();
    let assigned = topic.partition(partition.id.partition).unwrap();
    assert!(assigned.leader == Some(broker.node_id) && assigned.leader_epoch > epoch);
    housekeeping::apply_image(broker, Arc::clone(&image), &watch::Sender::new(-1)).await;
    assert_eq!(partition.leader_epoch(), epoch);
}
