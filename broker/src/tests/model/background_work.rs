//! Tests of the scheduler, with jobs that the test ends.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use strandline_env::Shutdown;
use strandline_hosting::Partition;
use strandline_hosting::work::{self, Job, Kind, Need, Outcome, Room, Work};
use tokio::sync::{mpsc, oneshot};

use crate::server::failed;
use crate::tests::model::leadership::elect;
use crate::tests::model::plan::{APPEND_TIME, COMPACTED, PLAIN, TIERED, TOPICS};
use crate::tests::model::situations::{SETUP, world_of};
use crate::tests::model::world::World;

/// A running job. Dropping its sender makes it panic.
type Started = (Arc<Partition>, oneshot::Sender<Outcome>);

/// Work of the kind with number `K`. It reports each look at a partition, and each job.
struct Scripted<const K: usize> {
    room: usize,
    looks: mpsc::Sender<Arc<Partition>>,
    jobs: mpsc::Sender<Started>,
}

impl<const K: usize> Work for Scripted<K> {
    const KIND: Kind = Kind::ALL[K];
    const FAILURE: &'static str = "a scripted job has failed";

    fn room(&mut self) -> Room {
        Room::of(self.room)
    }

    fn need(&mut self, partition: &Arc<Partition>) -> Option<Need> {
        self.looks.try_send(Arc::clone(partition)).unwrap();
        Some(Need::default())
    }

    fn start(&mut self, job: Job) -> BoxFuture<'static, Outcome> {
        let (sender, outcome) = oneshot::channel();
        self.jobs.try_send((job.partition, sender)).unwrap();
        Box::pin(async move { outcome.await.unwrap() })
    }
}

struct Script {
    kind: Kind,
    looks: mpsc::Receiver<Arc<Partition>>,
    jobs: mpsc::Receiver<Started>,
}

impl Script {
    fn start<const K: usize>(world: &World, room: usize) -> Self {
        let (look, looks) = mpsc::channel(99);
        let (job, jobs) = mpsc::channel(99);
        let work = Scripted::<K> {
            room,
            looks: look,
            jobs: job,
        };
        work::schedule(&world.broker().host(), work, &Shutdown::new());
        Self {
            kind: Kind::ALL[K],
            looks,
            jobs,
        }
    }

    /// Asks for a job, and returns it if it starts. The scheduler looks at a running partition after its job.
    async fn ask(&mut self, world: &World, topic: usize) -> Option<oneshot::Sender<Outcome>> {
        world.partition(topic).ask_for(self.kind);
        let look = tokio::time::timeout(Duration::from_secs(60), self.looks.recv());
        assert_eq!(look.await.unwrap().unwrap().id, world.partition(topic).id);
        // The runtime has one thread, and the scheduler starts jobs before it waits again.
        self.jobs.try_recv().ok().map(|job| job.1)
    }
}

const TIERING: usize = Kind::Tiering as usize;
const COMPACTION: usize = Kind::Compaction as usize;

#[tokio::test]
async fn each_kind_has_its_own_bound_so_a_long_compaction_delays_no_upload() {
    let world = world_of(SETUP).await;
    let mut rounds = Script::start::<COMPACTION>(&world, 1);
    let mut turns = Script::start::<TIERING>(&world, 2);
    let round = rounds.ask(&world, TIERED).await.unwrap();
    assert!(rounds.ask(&world, COMPACTED).await.is_none());
    let running = [
        turns.ask(&world, TIERED).await,
        turns.ask(&world, PLAIN).await,
    ];
    assert!(running.iter().all(Option::is_some) && turns.ask(&world, APPEND_TIME).await.is_none());
    round.send(Outcome::DONE).unwrap();
    assert_eq!(
        rounds.jobs.recv().await.unwrap().0.id,
        world.partition(COMPACTED).id
    );
}

// S-5
#[tokio::test]
async fn a_job_that_panics_backs_off_and_does_not_stop_the_broker() {
    let world = world_of(SETUP).await;
    let mut turns = Script::start::<TIERING>(&world, 1);
    let broken = turns.ask(&world, TIERED).await.unwrap();
    assert!(turns.ask(&world, PLAIN).await.is_none());
    drop(broken);
    // The next job shows that the scheduler has seen the panic.
    let (_, next) = turns.jobs.recv().await.unwrap();
    assert!(
        turns.ask(&world, APPEND_TIME).await.is_none() && turns.ask(&world, TIERED).await.is_none()
    );
    next.send(Outcome::DONE).unwrap();
    turns
        .jobs
        .recv()
        .await
        .unwrap()
        .1
        .send(Outcome::DONE)
        .unwrap();
    let other = match turns.ask(&world, COMPACTED).await {
        Some(job) => job,
        None => {
            let (partition, job) = turns.jobs.recv().await.unwrap();
            assert_eq!(
                partition.id,
                world.partition(COMPACTED).id,
                "the failed partition must wait"
            );
            job
        }
    };
    world.advance(600);
    assert!(turns.ask(&world, TIERED).await.is_none());
    other.send(Outcome::DONE).unwrap();
    assert_eq!(
        turns.jobs.recv().await.unwrap().0.id,
        world.partition(TIERED).id
    );
    assert!(futures::poll!(std::pin::pin!(failed(world.broker()))).is_pending());
}

#[tokio::test]
async fn a_violation_halts_the_work_until_the_role_ends() {
    let world = world_of(SETUP).await;
    let mut rounds = Script::start::<COMPACTION>(&world, 1);
    let partition = world.partition(TIERED);
    let round = rounds.ask(&world, TIERED).await.unwrap();
    assert!(rounds.ask(&world, PLAIN).await.is_none());
    round
        .send(Outcome::Violated("on purpose".to_owned()))
        .unwrap();
    let (_, next) = rounds.jobs.recv().await.unwrap();
    assert!(partition.is_halted(Kind::Compaction) && !partition.is_halted(Kind::Tiering));

    let memory = Arc::new(());
    partition.remember(Kind::Table, Some(Arc::<()>::clone(&memory)));
    let image = elect(
        &world,
        &world.broker().metadata.image(),
        TOPICS[TIERED],
        None,
    )
    .await;
    assert_eq!(
        Arc::strong_count(&memory),
        1,
        "the memory must end with the role"
    );
    elect(&world, &image, TOPICS[TIERED], Some(world.broker().node_id)).await;
    assert!(rounds.ask(&world, TIERED).await.is_none());
    next.send(Outcome::DONE).unwrap();
    assert_eq!(rounds.jobs.recv().await.unwrap().0.id, partition.id);
}
