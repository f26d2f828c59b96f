//! Writes the output of `consume --group` on its own thread, and says how much of it has arrived.
//!
//! A write can block for hours, for example in a pipe to `less`. The member must still send
//! heartbeats, follow rebalances and stop at Ctrl-C.
//!
//! | output | bytes count as taken |
//! |---|---|
//! | a file | after they are flushed to the disk |
//! | a pipe | after its reader has read them, unless it then exits, as `head` does |
//! | any other | after they are written |
//!
//! The output ends at a record's end, or the user gets an error that says otherwise. A pipe gets whole
//! records in each atomic write, and a file loses the fragment that a failed write leaves.
//!
//! **Cancellation**: a dropped write continues on the thread, which ends with the process.

use std::fs::{File, FileType};
use std::io::{self, Seek, SeekFrom, Write};
use std::ops::Range;
use std::os::fd::AsFd;
use std::os::unix::fs::FileTypeExt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use strandline_env::Clock;
use strandline_env::files;
use tokio::sync::{mpsc, oneshot};

use crate::admin::records::ledger::Text;

/// A reader that exits within this time after a read has probably dropped some of the bytes.
const READER_GRACE: Duration = Duration::from_millis(200);
/// A pipe takes a write of this size wholly or not at all, so a blocked write hides no bytes from the count.
const ATOMIC_PIPE_BYTES: usize = 4096;
const POLL_INTERVAL: Duration = Duration::from_millis(10);

pub(super) struct Outlet {
    shared: Arc<Shared>,
    jobs: mpsc::Sender<Job>,
    clock: Clock,
}

struct Shared {
    file: File,
    kind: FileType,
    written_bytes: AtomicU64,
    /// The first error. Nothing is written after it, so that the output has no hole.
    failure: Mutex<Option<Failure>>,
    writing: Mutex<Writing>,
}

#[derive(Default)]
struct Writing {
    /// The thread must start no further record.
    is_stopped: bool,
    /// An exit of the process could now leave a part of a record in the output.
    is_within_record: bool,
}

struct Failure {
    error: io::Error,
    may_have_fragment: bool,
}

enum Job {
    Write(Text),
    /// Replies with the number of bytes on the disk, unless the flush fails.
    Flush(oneshot::Sender<u64>),
}

/// The right to queue one write without waiting.
pub(super) struct Room<'a>(mpsc::Permit<'a, Job>);

impl Outlet {
    /// Starts the thread for standard output.
    pub(super) fn start(clock: Clock) -> io::Result<Self> {
        let file = File::from(io::stdout().as_fd().try_clone_to_owned()?);
        Self::start_with(file, clock)
    }

    fn start_with(file: File, clock: Clock) -> io::Result<Self> {
        let shared = Arc::new(Shared::new(file)?);
        let (jobs, receiver) = mpsc::channel(1);
        let own = Arc::clone(&shared);
        std::thread::Builder::new()
            .name("output".to_owned())
            .spawn(move || own.serve(receiver))?;
        Ok(Self {
            shared,
            jobs,
            clock,
        })
    }

    /// Waits until the thread can take more. Returns `None` after a failure.
    pub(super) async fn room(&self) -> Option<Room<'_>> {
        let permit = self.jobs.reserve().await.ok()?;
        (!self.has_ended()).then_some(Room(permit))
    }

    /// Returns `true` if a write has failed, or the reader has exited.
    pub(super) fn has_ended(&self) -> bool {
        self.shared.failure.lock().is_some() || is_closed(&self.shared.file)
    }

    /// Returns why a write has failed. A closed pipe is a normal end.
    fn failure(&self) -> Option<String> {
        let failure = self.shared.failure.lock();
        let failure = failure
            .as_ref()
            .filter(|failure| failure.error.kind() != io::ErrorKind::BrokenPipe)?;
        let advice = match failure.may_have_fragment {
            true => {
                "; the last record may be cut off, so remove an incomplete last line before the next run"
            }
            false => "",
        };
        Some(format!(
            "cannot write the records: {}{advice}",
            failure.error
        ))
    }

    /// Starts no further record, and waits for the one in progress. Returns why the output is faulty, if it is.
    pub(super) async fn stop(&self, timeout: Duration) -> Option<String> {
        self.shared.writing.lock().is_stopped = true;
        let finish = async {
            while self.shared.writing.lock().is_within_record {
                self.clock.sleep(POLL_INTERVAL).await;
            }
        };
        match self.clock.timeout(timeout, finish).await {
            Ok(()) => self.failure(),
            Err(_) => Some(
                "the last record is cut off, because the output did not take it in time: discard it, and the group will read it again".to_owned(),
            ),
        }
    }

    /// Returns the bytes that are written, and that no longer wait in a pipe.
    pub(super) fn passed_bytes(&self) -> u64 {
        // In this order, a write in progress can only lower the result.
        let written = self.shared.written_bytes.load(Ordering::SeqCst);
        let unread = match self.shared.kind.is_fifo() {
            true => rustix::io::ioctl_fionread(&self.shared.file).unwrap_or(0),
            false => 0,
        };
        written.saturating_sub(unread)
    }

    /// Returns the bytes that count as taken, or `None` if no further ones ever will.
    pub(super) async fn taken_bytes(&self) -> Option<u64> {
        if self.shared.kind.is_file() {
            let (reply, flushed) = oneshot::channel();
            self.jobs.send(Job::Flush(reply)).await.ok()?;
            return flushed.await.ok();
        }
        let passed = self.passed_bytes();
        if self.shared.kind.is_fifo() || self.shared.kind.is_socket() {
            self.clock.sleep(READER_GRACE).await;
        }
        (!is_closed(&self.shared.file)).then_some(passed)
    }
}

impl Room<'_> {
    pub(super) fn write(self, text: Text) {
        self.0.send(Job::Write(text));
    }
}

impl Shared {
    fn new(file: File) -> io::Result<Self> {
        Ok(Self {
            kind: file.metadata()?.file_type(),
            file,
            written_bytes: AtomicU64::new(0),
            failure: Mutex::default(),
            writing: Mutex::default(),
        })
    }

    fn serve(&self, mut jobs: mpsc::Receiver<Job>) {
        while let Some(job) = jobs.blocking_recv() {
            match job {
                Job::Write(text) => self.write_text(&text),
                Job::Flush(reply) => match files::flush_data(&self.file) {
                    // InvalidInput comes from a file system that cannot flush.
                    Err(error) if error.kind() != io::ErrorKind::InvalidInput => {
                        // A later flush could succeed although the bytes are lost.
                        return self.fail(Failure {
                            error,
                            may_have_fragment: true,
                        });
                    }
                    _ => {
                        // The caller may have stopped waiting.
                        let _ = reply.send(self.written_bytes.load(Ordering::SeqCst));
                    }
                },
            }
        }
    }

    fn write_text(&self, text: &Text) {
        let max_bytes = match self.kind.is_file() {
            true => usize::MAX,
            false => ATOMIC_PIPE_BYTES,
        };
        for chunk in text.chunks(max_bytes) {
            if self.failure.lock().is_some() || !self.begin(chunk.len()) {
                return;
            }
            if let Err(failure) = self.write_chunk(text, chunk) {
                self.fail(failure);
            }
            self.writing.lock().is_within_record = false;
        }
    }

    /// Waits until the output has room for the start of a chunk. Returns `false` after a stop.
    fn begin(&self, chunk_bytes: usize) -> bool {
        // A write that waited here instead would look like an incomplete record. The write reports any error.
        let mut out = [PollFd::new(&self.file, PollFlags::OUT)];
        while poll(&mut out, None) == Err(Errno::INTR) {}
        let is_atomic = self.kind.is_fifo() && chunk_bytes <= ATOMIC_PIPE_BYTES;
        let mut writing = self.writing.lock();
        writing.is_within_record = !writing.is_stopped && !is_atomic;
        !writing.is_stopped
    }

    fn write_chunk(&self, text: &Text, chunk: Range<usize>) -> Result<(), Failure> {
        let mut next = chunk.start;
        // The part of the file that has the chunk's last bytes, without those of another process.
        let mut own = 0..0;
        while next < chunk.end {
            match self.write_some(&text.bytes[next..chunk.end]) {
                Ok(written) => {
                    next += written;
                    if self.kind.is_file() && next < chunk.end {
                        own = self.extend(own, written as u64).unwrap_or_default();
                    }
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => {
                    let fragment_bytes = text.fragment_bytes(next) as u64;
                    let is_whole = fragment_bytes == 0 || self.truncate(own, fragment_bytes);
                    return Err(Failure {
                        error,
                        may_have_fragment: !is_whole,
                    });
                }
            }
        }
        Ok(())
    }

    /// Counts the bytes of partial writes too, so that a full disk keeps all its complete records.
    fn write_some(&self, bytes: &[u8]) -> io::Result<usize> {
        let limit = match self.kind.is_fifo() {
            true => ATOMIC_PIPE_BYTES,
            false => usize::MAX,
        };
        let written = (&self.file).write(&bytes[..bytes.len().min(limit)])?;
        if written == 0 {
            return Err(io::ErrorKind::WriteZero.into());
        }
        self.written_bytes
            .fetch_add(written as u64, Ordering::SeqCst);
        Ok(written)
    }

    /// Returns where the last write is in the file, together with `own` if it directly follows that.
    fn extend(&self, own: Range<u64>, written_bytes: u64) -> Option<Range<u64>> {
        let end = (&self.file).stream_position().ok()?;
        let start = end.checked_sub(written_bytes)?;
        Some(if start == own.end {
            own.start..end
        } else {
            start..end
        })
    }

    /// Removes the file's last bytes, if they are all in `own`. Returns `true` if they are gone.
    fn truncate(&self, own: Range<u64>, fragment_bytes: u64) -> bool {
        let is_last = self.file.metadata().is_ok_and(|file| file.len() == own.end);
        if !is_last || own.end - own.start < fragment_bytes {
            return false;
        }
        let end = own.end - fragment_bytes;
        // The shell may share the position, and its next write must leave no hole.
        self.file.set_len(end).is_ok() && (&self.file).seek(SeekFrom::Start(end)).is_ok()
    }

    fn fail(&self, failure: Failure) {
        self.failure.lock().get_or_insert(failure);
    }
}

/// Notices the reader's exit even if there is nothing to write.
pub(super) fn is_closed(output: &impl AsFd) -> bool {
    let mut out = [PollFd::new(output, PollFlags::empty())];
    poll(&mut out, Some(&Timespec::default())).is_ok_and(|events| events > 0)
}

#[cfg(test)]
mod tests {
    use std::io::{PipeReader, Read};
    use std::os::fd::OwnedFd;

    use super::*;

    /// Writes more than a pipe holds, and returns after the first byte has been read.
    async fn blocked(record_bytes: usize) -> (Outlet, PipeReader) {
        let (mut reader, writer) = io::pipe().unwrap();
        let outlet = Outlet::start_with(OwnedFd::from(writer).into(), Clock::system()).unwrap();
        let records = 1..=(4 << 20) / record_bytes;
        let record_ends = Vec::from_iter(records.map(|number| number * record_bytes));
        let bytes = vec![b'x'; *record_ends.last().unwrap()];
        outlet
            .room()
            .await
            .unwrap()
            .write(Text { bytes, record_ends });
        reader.read_exact(&mut [0]).unwrap();
        (outlet, reader)
    }

    #[tokio::test]
    async fn a_blocked_pipe_has_only_whole_records() {
        let (outlet, reader) = blocked(50).await;
        assert_eq!(outlet.stop(Duration::ZERO).await, None);
        let unread = rustix::io::ioctl_fionread(&reader).unwrap();
        assert_eq!((1 + unread) % 50, 0);
    }

    #[tokio::test]
    async fn a_stop_reports_or_finishes_a_large_record_and_starts_no_other() {
        let (outlet, mut reader) = blocked(2 << 20).await;
        assert!(
            outlet
                .stop(Duration::ZERO)
                .await
                .unwrap()
                .contains("cut off")
        );
        let rest = std::thread::spawn(move || io::copy(&mut reader, &mut io::sink()).unwrap());
        assert_eq!(outlet.stop(Duration::from_secs(60)).await, None);
        drop(outlet);
        assert_eq!(1 + rest.join().unwrap(), 2 << 20);
    }

    #[test]
    fn a_file_loses_only_a_fragment_that_this_process_wrote_last() {
        let shared = Shared::new(tempfile::tempfile().unwrap()).unwrap();
        let write = |own, bytes: &[u8]| {
            let written = shared.write_some(bytes).unwrap();
            shared.extend(own, written as u64).unwrap()
        };
        let first = write(0..0, b"one\nt");
        let own = write(first, b"w");
        assert!(shared.truncate(own, 2));
        assert_eq!(shared.file.metadata().unwrap().len(), 4);

        let before_other = write(0..0, b"t");
        assert_eq!(before_other, 4..5);
        (&shared.file).write_all(b"other\n").unwrap();
        assert!(!shared.truncate(before_other.clone(), 1));
        let after_other = write(before_other, b"w");
        assert!(!shared.truncate(after_other, 2));
    }
}
