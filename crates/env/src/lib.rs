//! Access to the environment: time, randomness, threads, tasks, shutdown, back-off, buffers, machine
//! resources, sockets, flushes, HTTP clients and users' text files.
//!
//! Nothing here is specific to Kafka. Components receive these dependencies through their
//! constructors, so that tests can control time and scheduling.
#![cfg_attr(
    test,
    allow(clippy::disallowed_methods, reason = "tests may use the real time")
)]

mod background;
mod batch_policy;
mod blocking;
mod buffers;
mod clock;
mod disk_space;
mod event_loop;
pub mod files;
pub mod freed_memory;
mod http_client;
pub mod huge_pages;
mod machine;
pub mod page_cache;
mod panic;
mod parallelism;
mod pools;
mod random;
mod retry;
mod shutdown;
mod signal;
pub mod simulation;
pub mod sockets;
mod tasks;
pub mod text;
mod worker;

pub use background::{Background, yield_on_any_thread, yield_processor};
pub use blocking::{in_parallel, read_file, spawn_blocking};
pub use buffers::{Buffer, BufferPool};
pub use clock::{Clock, ManualClock, TimedOut, thread_cpu_time};
pub use disk_space::DiskSpace;
pub use event_loop::{EventLoop, ShortJob};
pub use http_client::{Redirects, USER_AGENT, http_client, http_error_text};
pub use machine::{
    boot_id, disk_total_bytes, host_name, memory_bytes, open_file_limit, provisioned_bytes,
};
pub use parallelism::Parallelism;
pub use pools::{Pool, PoolError, PoolOptions};
pub use random::{random, random_uuid};
pub use retry::{Backoff, BackoffOptions};
pub use shutdown::Shutdown;
pub use signal::{stop_or_hangup_signal, stop_signal};
pub use tasks::{Task, TaskPanic, Tasks, spawn};
pub use worker::{Next, Wakeup, Worker, wait_for_worker};
