use std::sync::mpsc;
use std::thread::{self, ThreadId};

use tokio::sync::oneshot;

use super::*;

#[derive(Debug, PartialEq, Eq)]
enum Fate {
    Ran(ThreadId),
    HandedOver,
}

/// A job that reports its fate. When it runs, it blocks until the sender of `disk` is dropped.
struct Job {
    fate: oneshot::Sender<Fate>,
    disk: Option<mpsc::Receiver<()>>,
}

impl ShortJob for Job {
    fn run(self: Box<Self>) {
        let _ = self.fate.send(Fate::Ran(thread::current().id()));
        let _ = self.disk.map(|disk| disk.recv());
    }

    fn hand_over(self: Box<Self>) {
        let _ = self.fate.send(Fate::HandedOver);
    }
}

fn defer(disk: Option<mpsc::Receiver<()>>) -> oneshot::Receiver<Fate> {
    let (fate, receiver) = oneshot::channel();
    EventLoop::defer(Box::new(Job { fate, disk }));
    receiver
}

/// Defers jobs until one runs, because a busy machine can make any job late. Returns the threads of the
/// task and of the job, and what keeps that job blocked.
async fn run_job(is_blocking: bool) -> (ThreadId, ThreadId, mpsc::SyncSender<()>) {
    loop {
        let (hang, disk) = mpsc::sync_channel(0);
        let task_thread = thread::current().id();
        if let Fate::Ran(job_thread) = defer(is_blocking.then_some(disk)).await.unwrap() {
            return (task_thread, job_thread, hang);
        }
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn a_job_runs_on_the_thread_of_its_task() {
    let event_loop = EventLoop::default();
    let (task_thread, job_thread, _) = event_loop.run("test", run_job(false)).await.unwrap();
    assert_eq!(task_thread, job_thread);
    assert_ne!(task_thread, thread::current().id());
}

#[tokio::test]
async fn a_job_of_any_other_thread_is_handed_over() {
    assert_eq!(defer(None).await.unwrap(), Fate::HandedOver);
}

#[tokio::test]
async fn tasks_continue_while_a_job_hangs() {
    let event_loop = EventLoop::default();
    let test = async {
        // The threads swap their roles each time.
        for _ in 0..3 {
            let (_, stuck_thread, hang) = run_job(true).await;
            assert_ne!(thread::current().id(), stuck_thread);
            assert_eq!(defer(None).await.unwrap(), Fate::HandedOver);
            drop(hang);
        }
    };
    event_loop.run("test", test).await.unwrap();
}

#[tokio::test]
async fn a_task_that_blocks_does_not_keep_its_job_waiting() {
    let event_loop = EventLoop::default();
    let test = async {
        let fate = defer(None);
        let waiter = thread::spawn(move || fate.blocking_recv());
        waiter.join().unwrap().unwrap()
    };
    assert_eq!(event_loop.run("test", test).await, Some(Fate::HandedOver));
}

#[tokio::test]
async fn dropping_the_loop_ends_its_tasks() {
    let event_loop = EventLoop::default();
    let (is_alive, ended) = oneshot::channel::<()>();
    let entered = event_loop.handle().unwrap().enter();
    drop(crate::spawn("test", async move {
        let _is_alive = is_alive;
        std::future::pending::<()>().await;
    }));
    drop(entered);
    drop(event_loop);
    assert!(ended.await.is_err());
}

#[tokio::test]
async fn an_async_task_may_outlive_the_threads_of_the_loop() {
    let shared = Shared::start().unwrap();
    shared.jobs.stop();
    while Arc::strong_count(&shared) > 1 {
        tokio::task::yield_now().await;
    }
    let runtime = shared.runtime.as_ref().unwrap().handle().clone();
    drop(shared);
    assert_eq!(
        run_on(Some(&runtime), "test", Box::pin(async {})).await,
        None
    );
}
