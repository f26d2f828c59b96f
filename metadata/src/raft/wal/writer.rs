//! The metadata log's writer thread, which writes all queued frames with one call and syncs once.
//!
//! **Retries**: if the disk is full, the thread repeats the same write until it succeeds, and only
//! then acknowledges it. After any other write error or any sync error, all further writes fail.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use strandline_env::files;
use strandline_env::{Clock, Next, Wakeup, Worker};

use crate::error::OpenError;
use crate::raft::wal::file::{FileHeader, LOG_MAGIC, log_path, sync_dir};
use crate::raft::wal::frame::{Frame, encode_frame};

/// Number of bytes to preallocate. Preallocation does not change the file length.
const PREALLOCATE: u64 = 512 * 1024;

/// Interval between write attempts on a full disk.
const SPACE_RETRY: Duration = Duration::from_millis(100);

/// A callback that runs when a job is durable or has failed.
pub(crate) type Done = Box<dyn FnOnce(io::Result<()>) + Send>;

/// Replaces files in the log's directory by copies with the same frames at the same positions. Its second
/// argument is the last file. It returns the copy of that file, if there is one.
pub(crate) type Rewrite = Box<dyn FnOnce(&Path, &Path) -> Option<File> + Send>;

/// A job for the writer thread. Jobs run in queue order.
pub(crate) enum Job {
    /// Append a frame to the current file.
    Write {
        /// Sequence number.
        seq: u64,
        /// The frame type.
        kind: u8,
        /// The frame's payload.
        body: bytes::Bytes,
        /// The completion callback. A frame without a callback does not trigger a sync.
        done: Option<Done>,
    },
    /// Sync the current file and start the next file.
    Roll {
        /// The number of the new file.
        number: u64,
        /// The sequence number of the new file's first frame.
        first_seq: u64,
    },
    /// Sync, then remove all files with a number below this one.
    RemoveBelow(u64),
    /// Sync, then rewrite files while nothing else changes them.
    Rewrite(Rewrite),
}

struct Queue {
    jobs: Vec<Job>,
    stopped: bool,
}

struct Shared {
    queue: Mutex<Queue>,
    wakeup: Wakeup,
    written: AtomicU64,
    /// Counts the starts and the ends of groups of jobs, so it is odd during a group.
    steps: AtomicU64,
    /// Always the system clock, because advancing a test clock does not free disk space.
    clock: Clock,
}

impl Shared {
    /// Repeats `step` while the disk is full, until the log is stopped.
    fn retry_while_full<T>(&self, step: impl Fn() -> io::Result<T>) -> io::Result<T> {
        let mut is_logged = false;
        loop {
            match step() {
                Err(error) if is_disk_full(&error) && !self.queue.lock().stopped => {
                    if !std::mem::replace(&mut is_logged, true) {
                        tracing::error!(%error, "the disk of the metadata log is full: writes are blocked until space is freed");
                    }
                    self.clock.block_for(SPACE_RETRY);
                }
                other => return other,
            }
        }
    }
}

fn is_disk_full(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
    )
}

/// The write side of the log. The queue needs no limit, because raft has only one append in flight
/// and the controller handles one request at a time.
pub(crate) struct Wal {
    shared: Arc<Shared>,
    thread: Mutex<Option<Worker>>,
}

impl std::fmt::Debug for Wal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Wal")
            .field("written", &self.written())
            .finish_non_exhaustive()
    }
}

impl Wal {
    /// Syncs the recovered log and starts the writer thread.
    ///
    /// `file` is the last log file, with its `number`, and `position` is its end. `synced` is the sequence number of
    /// its last frame.
    pub(crate) fn start(
        dir: &Path,
        number: u64,
        file: Arc<File>,
        position: u64,
        synced: u64,
    ) -> Result<Self, OpenError> {
        let shared = Arc::new(Shared {
            queue: Mutex::new(Queue {
                jobs: Vec::new(),
                stopped: false,
            }),
            wakeup: Wakeup::default(),
            written: AtomicU64::new(synced),
            steps: AtomicU64::default(),
            clock: Clock::system(),
        });
        files::flush(&file).map_err(OpenError::io("sync", dir))?;
        let mut writer = Writer {
            dir: dir.to_path_buf(),
            number,
            file,
            position,
            reserved: 0,
            synced,
            last: synced,
        };
        let theirs = Arc::clone(&shared);
        let mut failure = None;
        let step = move || step(&theirs, &mut writer, &mut failure);
        let thread = Worker::start(
            "metadata-log",
            shared.clock.clone(),
            shared.wakeup.clone(),
            step,
        )
        .map_err(OpenError::io("start a thread for", dir))?;
        Ok(Self {
            shared,
            thread: Mutex::new(Some(thread)),
        })
    }

    /// Creates log file `number` and makes its header durable before any frame is written.
    pub(crate) fn create_file(dir: &Path, number: u64, first_seq: u64) -> io::Result<Arc<File>> {
        let path = log_path(dir, number);
        let mut file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(true)
            .open(path)?;
        file.write_all(
            &FileHeader {
                magic: LOG_MAGIC,
                number,
                first_seq,
            }
            .encode(),
        )?;
        files::flush(&file)?;
        sync_dir(dir)?;
        Ok(Arc::new(file))
    }

    /// Queues jobs in order. Jobs from other callers are not interleaved with them.
    pub(crate) fn submit(&self, jobs: impl IntoIterator<Item = Job>) {
        let mut queue = self.shared.queue.lock();
        if queue.stopped {
            drop(queue);
            for job in jobs {
                fail(job, &io::Error::other("the metadata log is shut down"));
            }
            return;
        }
        queue.jobs.extend(jobs);
        self.shared.wakeup.wake();
    }

    /// Returns the sequence number of the last written frame, which may not be synced yet.
    pub(crate) fn written(&self) -> u64 {
        self.shared.written.load(Ordering::Acquire)
    }

    /// Returns a number that identifies the group of jobs in progress, if there is one.
    pub(crate) fn write_in_progress(&self) -> Option<u64> {
        Some(self.shared.steps.load(Ordering::Relaxed)).filter(|steps| steps % 2 == 1)
    }

    /// Finishes the queued jobs, syncs the log, and blocks until the thread exits.
    pub(crate) fn stop(&self) {
        self.shared.queue.lock().stopped = true;
        self.shared.wakeup.wake();
        if let Some(thread) = self.thread.lock().take() {
            thread.join();
        }
    }
}

impl Drop for Wal {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Runs the queued jobs as one group. `failure` keeps the first error.
fn step(shared: &Shared, writer: &mut Writer, failure: &mut Option<io::Error>) -> Next {
    let mut queue = shared.queue.lock();
    if queue.jobs.is_empty() && !queue.stopped {
        return Next::Wait(None);
    }
    let jobs = std::mem::take(&mut queue.jobs);
    drop(queue);
    if jobs.is_empty() {
        if failure.is_none()
            && let Err(error) = writer.sync()
        {
            tracing::error!(%error, dir = %writer.dir.display(), "cannot sync the metadata log during shutdown");
        }
        return Next::End;
    }
    // After a failure the file content is unknown, so all later jobs must fail.
    if let Some(error) = failure {
        jobs.into_iter().for_each(|job| fail(job, error));
        return Next::Step;
    }
    shared.steps.fetch_add(1, Ordering::Relaxed);
    *failure = writer.run_group(jobs, shared).err();
    shared.steps.fetch_add(1, Ordering::Relaxed);
    if let Some(error) = failure {
        tracing::error!(%error, dir = %writer.dir.display(), "cannot write the metadata log: all further writes fail; check the disk and restart this node");
    }
    Next::Step
}

fn fail(job: Job, error: &io::Error) {
    if let Job::Write {
        done: Some(done), ..
    } = job
    {
        done(Err(copy_of(error)));
    }
}

/// Copies the kind and the message, because `io::Error` is not `Clone`.
fn copy_of(error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), error.to_string())
}

struct Writer {
    dir: PathBuf,
    /// The number of `file`.
    number: u64,
    file: Arc<File>,
    position: u64,
    reserved: u64,
    /// Sequence number of the last durable frame.
    synced: u64,
    /// Sequence number of the last written frame.
    last: u64,
}

impl Writer {
    /// Runs a group of jobs and passes the result to their callbacks.
    fn run_group(&mut self, jobs: Vec<Job>, shared: &Shared) -> io::Result<()> {
        let mut waiting = Vec::new();
        let result = self.write_group(jobs, shared, &mut waiting);
        let result = result.and_then(|()| {
            if waiting.is_empty() {
                Ok(())
            } else {
                self.sync()
            }
        });
        for done in waiting {
            done(result.as_ref().copied().map_err(copy_of));
        }
        result
    }

    fn write_group(
        &mut self,
        jobs: Vec<Job>,
        shared: &Shared,
        waiting: &mut Vec<Done>,
    ) -> io::Result<()> {
        let mut buffer = Vec::new();
        let mut last = None;
        let mut result = Ok(());
        for job in jobs {
            if let Err(error) = &result {
                fail(job, error);
                continue;
            }
            match job {
                Job::Write {
                    seq,
                    kind,
                    body,
                    done,
                } => {
                    let frame = Frame {
                        seq,
                        synced: self.synced,
                        kind,
                        body: &body,
                    };
                    encode_frame(frame, &mut buffer);
                    last = Some(seq);
                    waiting.extend(done);
                }
                Job::Roll { number, first_seq } => {
                    result = self
                        .flush(&mut buffer, last, shared)
                        .and_then(|()| self.sync());
                    result = result.and_then(|()| self.roll(number, first_seq, shared));
                }
                Job::RemoveBelow(number) => {
                    result = self
                        .flush(&mut buffer, last, shared)
                        .and_then(|()| self.sync());
                    result = result.and_then(|()| self.remove_below(number));
                }
                Job::Rewrite(rewrite) => {
                    result = self
                        .flush(&mut buffer, last, shared)
                        .and_then(|()| self.sync());
                    result = result.and_then(|()| self.rewrite(rewrite));
                }
            }
        }
        result.and_then(|()| self.flush(&mut buffer, last, shared))
    }

    fn flush(
        &mut self,
        buffer: &mut Vec<u8>,
        last: Option<u64>,
        shared: &Shared,
    ) -> io::Result<()> {
        let Some(last) = last.filter(|_| !buffer.is_empty()) else {
            return Ok(());
        };
        let len = buffer.len() as u64;
        self.reserve(len);
        shared.retry_while_full(|| self.file.write_all_at(buffer, self.position))?;
        buffer.clear();
        self.position += len;
        self.last = last;
        shared.written.store(last, Ordering::Release);
        Ok(())
    }

    /// Preallocates blocks. Ignores errors, because not all file systems support preallocation.
    fn reserve(&mut self, len: u64) {
        if self.position + len <= self.reserved {
            return;
        }
        let flags = rustix::fs::FallocateFlags::KEEP_SIZE;
        let ahead = len + PREALLOCATE;
        if let Err(error) = rustix::fs::fallocate(&*self.file, flags, self.position, ahead) {
            tracing::debug!(%error, "cannot preallocate blocks for the metadata log");
        }
        self.reserved = self.position + ahead;
    }

    fn sync(&mut self) -> io::Result<()> {
        if self.synced != self.last {
            files::flush_data(&self.file)?;
            self.synced = self.last;
        }
        Ok(())
    }

    fn roll(&mut self, number: u64, first_seq: u64, shared: &Shared) -> io::Result<()> {
        self.file = shared.retry_while_full(|| Wal::create_file(&self.dir, number, first_seq))?;
        self.number = number;
        self.position = self.file.metadata()?.len();
        self.reserved = 0;
        Ok(())
    }

    fn rewrite(&mut self, rewrite: Rewrite) -> io::Result<()> {
        let Some(copy) = rewrite(&self.dir, &log_path(&self.dir, self.number)) else {
            return Ok(());
        };
        self.file = Arc::new(copy);
        self.reserved = 0;
        // No frame may be acknowledged in a file whose name a crash could take back.
        sync_dir(&self.dir)
    }

    fn remove_below(&mut self, number: u64) -> io::Result<()> {
        // Remove the oldest file first, so that a crash leaves no gap in the file numbers.
        for old in super::file::log_numbers(&self.dir)? {
            if old < number {
                fs::remove_file(log_path(&self.dir, old))?;
            }
        }
        sync_dir(&self.dir)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicUsize;

    use super::*;

    fn shared() -> Shared {
        Shared {
            steps: AtomicU64::default(),
            queue: Mutex::new(Queue {
                jobs: Vec::new(),
                stopped: false,
            }),
            wakeup: Wakeup::default(),
            written: AtomicU64::new(0),
            clock: Clock::system(),
        }
    }

    #[test]
    fn only_disk_full_errors_are_retried() {
        let shared = shared();
        let tries = AtomicUsize::new(0);
        let step = || match tries.fetch_add(1, Ordering::Relaxed) {
            0 => Err(rustix::io::Errno::NOSPC.into()),
            1 => Err(rustix::io::Errno::DQUOT.into()),
            2 => Ok(()),
            _ => Err(rustix::io::Errno::IO.into()),
        };
        shared.retry_while_full(step).unwrap();
        assert_eq!(tries.load(Ordering::Relaxed), 3);
        assert!(shared.retry_while_full(step).is_err());
    }

    #[test]
    fn stop_ends_the_wait_for_space() {
        let shared = shared();
        shared.queue.lock().stopped = true;
        let full = || Err::<(), _>(rustix::io::Errno::NOSPC.into());
        assert!(shared.retry_while_full(full).is_err());
    }
}
