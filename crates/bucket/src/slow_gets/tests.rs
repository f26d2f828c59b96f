//! Tests which GETs are repeated (S-45).

use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{GetOptions, ObjectStore, ObjectStoreExt};
use tokio::time::{Instant, sleep};

use super::*;

const STEP_BYTES: usize = 8 << 10;
const FAST: Delays = delays(30, 0);

/// The delays of a response: before its head, and before each step of its body.
#[derive(Debug, Clone, Copy)]
struct Delays {
    head_ms: u64,
    step_ms: u64,
}

const fn delays(head_ms: u64, step_ms: u64) -> Delays {
    Delays { head_ms, step_ms }
}

struct Rig {
    gets: Arc<SlowGets>,
    store: Arc<InMemory>,
    content: Bytes,
}

impl Rig {
    async fn new() -> Self {
        let metrics = BucketMetrics::register(&mut Default::default());
        let content = (0..64 * STEP_BYTES).map(|at| (at % 251) as u8).collect();
        let rig = Self {
            gets: SlowGets::new(true, Clock::system(), metrics),
            store: Arc::default(),
            content,
        };
        rig.write().await;
        assert_eq!(rig.read(FAST, FAST).await.unwrap(), (0, 0));
        rig
    }

    async fn write(&self) {
        self.store
            .put(&Path::from("k"), self.content.clone().into())
            .await
            .unwrap();
    }

    /// Returns the whole seconds that the read took, and the number of repeats so far.
    async fn read(&self, first: Delays, later: Delays) -> Result<(u64, u64)> {
        let store = Arc::clone(&self.store);
        let next = Mutex::new(first);
        let began = Instant::now();
        let send = move |range| {
            respond(
                Arc::clone(&store),
                range,
                std::mem::replace(&mut *next.lock(), later),
            )
            .boxed()
        };
        let result = self
            .gets
            .begin("k".into(), Some(GetRange::Offset(5)), Box::new(send))
            .await?;
        assert!(result.bytes().await? == self.content[5..]);
        Ok((
            began.elapsed().as_secs(),
            self.gets.metrics.requests(Op::Get, "repeated"),
        ))
    }
}

async fn respond(
    store: Arc<InMemory>,
    range: Option<GetRange>,
    delays: Delays,
) -> Result<GetResult> {
    let Delays { head_ms, step_ms } = delays;
    sleep(Duration::from_millis(head_ms)).await;
    let path = Path::from("k");
    let options = GetOptions {
        range,
        ..GetOptions::default()
    };
    let mut result = store.get_opts(&path, options).await?;
    let all = store.get_range(&path, result.range.clone()).await?;
    let steps: Vec<_> = all.chunks(STEP_BYTES).map(Bytes::copy_from_slice).collect();
    let delayed = move |step| sleep(Duration::from_millis(step_ms)).map(|()| Ok(step));
    result.payload = GetResultPayload::Stream(stream::iter(steps).then(delayed).boxed());
    Ok(result)
}

#[tokio::test(start_paused = true)]
async fn late_head_stalled_body_and_crawling_body_each_cost_one_second() {
    for slow in [delays(60_000, 0), delays(30, 60_000), delays(30, 300)] {
        assert_eq!(
            Rig::new().await.read(slow, FAST).await.unwrap(),
            (1, 1),
            "{slow:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn store_that_stays_slow_soon_gets_no_repeats() {
    for slow in [delays(3000, 0), delays(30, 300)] {
        let rig = Rig::new().await;
        let mut repeats = Vec::new();
        for _ in 0..50 {
            repeats.push(rig.read(slow, slow).await.unwrap().1);
        }
        assert!(
            repeats[5] == repeats[49] && repeats[49] <= 20,
            "{repeats:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn budget_limits_the_repeats_in_an_overload() {
    let rig = Rig::new().await;
    let reads = (0..100).map(|_| rig.read(delays(9000, 0), delays(9000, 0)));
    let reads = futures::future::try_join_all(reads).await.unwrap();
    assert_eq!(reads[99], (9, SAVED_REPEATS.into()));
}

#[tokio::test(start_paused = true)]
async fn two_versions_of_an_object_are_never_joined() {
    let rig = Rig::new().await;
    let replace = sleep(MIN_WAIT / 2).then(|()| rig.write());
    let (read, ()) = tokio::join!(rig.read(delays(30, 300), FAST), replace);
    assert!(read.unwrap_err().to_string().contains("has changed"));
}
