//! Reads the files of a directory bucket. Large reads bypass the page cache.
//!
//! The broker caches tiered records itself. A second copy in the page cache would cost about a
//! third of a replay's CPU time, and push out the local log.
//!
//! **Consistency**: objects never change, and the kernel writes dirty pages before a direct read.
//! **Retries**: a normal read fetches all bytes that the direct read has not returned.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

use rustix::fs::{OFlags, fcntl_getfl, fcntl_setfl};

/// The position, length and address of a direct read must be multiples of the device's block size.
const BLOCK_BYTES: usize = 4096;
/// Smaller reads are mostly for manifests and indexes, which may be read again soon.
const MIN_DIRECT_BYTES: usize = 256 << 10;

/// Fills `into` from position `at`. No other thread may use `file` during the call.
pub(crate) fn read_exact(file: &File, at: u64, into: &mut [u8]) -> io::Result<()> {
    let done = read_direct(file, at, into)?;
    file.read_exact_at(&mut into[done..], at + done as u64)
}

/// Returns the number of bytes read. It is 0 if the read or the file system does not qualify.
fn read_direct(file: &File, at: u64, into: &mut [u8]) -> io::Result<usize> {
    // The broker's allocator aligns large buffers.
    let is_aligned =
        at.is_multiple_of(BLOCK_BYTES as u64) && into.as_ptr().addr().is_multiple_of(BLOCK_BYTES);
    if into.len() < MIN_DIRECT_BYTES || !is_aligned {
        return Ok(0);
    }
    let flags = fcntl_getfl(file)?;
    if fcntl_setfl(file, flags | OFlags::DIRECT).is_err() {
        return Ok(0);
    }
    let whole_blocks = into.len() - into.len() % BLOCK_BYTES;
    // The normal read reports an error again, unless only direct reads cause it.
    let done = file.read_at(&mut into[..whole_blocks], at).unwrap_or(0);
    fcntl_setfl(file, flags)?;
    Ok(done)
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[test]
    fn reads_of_any_alignment_return_unflushed_bytes_and_fail_after_the_end() {
        let content: Vec<_> = (0..600_001_u32).map(|at| (at % 251) as u8).collect();
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(&content).unwrap();
        let mut space = vec![0; 1 << 20];
        let aligned = space.as_ptr().align_offset(BLOCK_BYTES);
        for (at, shift) in [(0, 0), (BLOCK_BYTES, 0), (1, 0), (0, 1)] {
            let rest = content.len() - at;
            for len in [MIN_DIRECT_BYTES, rest, 100, rest + 1, rest + BLOCK_BYTES] {
                let into = &mut space[aligned + shift..][..len];
                into.fill(0);
                let result = read_exact(&file, at as u64, into).map_err(|error| error.kind());
                match content.get(at..at + len) {
                    Some(expected) => assert!(result.is_ok() && into == expected, "{at} {len}"),
                    None => assert_eq!(result, Err(io::ErrorKind::UnexpectedEof)),
                }
            }
        }
    }
}
