//! One history: a few minutes of traffic and faults, with leaps that add up to a month, and then the audit.

use std::cell::Cell;
use std::net::Ipv4Addr;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use strandline_bucket::testing::FaultyStore;
use tokio::sync::RwLock;

use crate::clients::Workload;
use crate::cluster::{Cluster, Node};
use crate::faults::Faults;
use crate::mix::Mix;
use crate::oracle::audit::audit;
use crate::trace::note;
use crate::world::machine::Machine;
use crate::world::network::Network;
use crate::world::scheduler::{self, Process};
use crate::world::{DAY, HOUR, draw, one_of, pause, system};

/// No episode begins after this time.
const FAULTS_TIME: Duration = Duration::from_secs(150);
const DAYS: u32 = 30;

pub(crate) fn run(seed: u64, files: &Path) {
    strandline_env::open_file_limit();
    let threads = count_threads();
    let (network, carry) = Network::new();
    let store = FaultyStore::in_memory();
    let machine = Machine::new("client", Ipv4Addr::new(10, 0, 1, 1).into(), None, &network);
    let mix = Mix::of(seed);
    note(format_args!("{mix:?}"));
    let cluster = Cluster::new(files, network, Arc::clone(&store), mix);
    let is_done = Rc::new(Cell::new(false));
    let done = Rc::clone(&is_done);
    Process::start(&machine, store, async move {
        tokio::task::spawn_local(carry);
        Box::pin(live(&cluster, mix)).await;
        done.set(true);
    });
    scheduler::run(|| is_done.get());
    assert_eq!(count_threads(), threads, "work has left the simulation");
}

fn count_threads() -> usize {
    std::fs::read_dir("/proc/self/task").unwrap().count()
}

async fn live(cluster: &Cluster, mix: Mix) {
    cluster.nodes().for_each(Node::start);
    let workload = &Workload::set_up(mix, Arc::clone(&cluster.bucket)).await;
    let calendar = &RwLock::new(());
    let faults = Faults {
        cluster,
        workload,
        calendar,
    };
    let episodes = async {
        while system::passed() < FAULTS_TIME {
            pause(1000..one_of(&[3000, 15_000])).await;
            faults.episode().await;
        }
    };
    let script = async {
        tokio::join!(episodes, pass_days(cluster, calendar));
        workload.is_ending.set(true);
    };
    let whole = async {
        tokio::join!(script, workload.produce());
        note("the audit");
        audit(cluster, workload).await;
    };
    tokio::select! {
        () = whole => {}
        () = workload.consume() => {}
    }
}

async fn pass_days(cluster: &Cluster, calendar: &RwLock<()>) {
    while system::leapt() < DAYS * DAY {
        let has_faults = system::passed() < FAULTS_TIME;
        pause(if has_faults { 1000..10_000 } else { 500..3000 }).await;
        let _leaping = calendar.write().await;
        cluster.leap(HOUR * draw(1..60) as u32);
    }
}
