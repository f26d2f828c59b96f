//! Reads the files of a directory bucket. Large reads bypass the page cache.
//!
//! The broker caches tiered records itself. A second copy in the page cache would cost about a
//! third of a replay's CPU time, and push out the local log.
//!
//! **Consistency**: objects never change, and the kernel writes dirty pages before a direct read.
//! **Retries**: a normal read fetches all bytes that the direct read has not returned.

use std::fs::File;
use std::io::{self, IoSliceMut};
use std::os::unix::fs::FileExt;

use rustix::fs::{OFlags, fcntl_getfl, fcntl_setfl};

/// The position, length and address of a direct read must be multiples of the device's block size.
const BLOCK_BYTES: usize = 4096;
/// Smaller reads are mostly for manifests and indexes, which may be read again soon.
const MIN_DIRECT_BYTES: usize = 256 << 10;

/// Fills the buffers from position `at`. No other thread may use `file` during the call.
pub(crate) fn read_exact(file: &File, mut at: u64, buffers: &mut [&mut [u8]]) -> io::Result<()> {
    let mut direct_bytes = read_direct(file, at, buffers)?;
    for buffer in buffers {
        let done = direct_bytes.min(buffer.len());
        file.read_exact_at(&mut buffer[done..], at + done as u64)?;
        direct_bytes -= done;
        at += buffer.len() as u64;
    }
    Ok(())
}

/// Returns the number of bytes read. It is 0 if the read or the file system does not qualify.
fn read_direct(file: &File, at: u64, buffers: &mut [&mut [u8]]) -> io::Result<usize> {
    // The broker's allocator aligns large buffers.
    let is_aligned = |buffer: &&mut &mut [u8]| buffer.as_ptr().addr().is_multiple_of(BLOCK_BYTES);
    let mut blocks = Vec::new();
    for buffer in buffers.iter_mut().take_while(is_aligned) {
        let len = buffer.len();
        let rest = buffer.len() % BLOCK_BYTES;
        blocks.push(IoSliceMut::new(&mut buffer[..len - rest]));
        if rest > 0 {
            break;
        }
    }
    let bytes: usize = blocks.iter().map(|slice| slice.len()).sum();
    if bytes < MIN_DIRECT_BYTES || !at.is_multiple_of(BLOCK_BYTES as u64) {
        return Ok(0);
    }
    let flags = fcntl_getfl(file)?;
    if fcntl_setfl(file, flags | OFlags::DIRECT).is_err() {
        return Ok(0);
    }
    // The normal read reports an error again, unless only direct reads cause it.
    let done = rustix::io::preadv(file, &mut blocks, at).unwrap_or(0);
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
                let mut buffers: Vec<_> = into.chunks_mut(MIN_DIRECT_BYTES).collect();
                let result =
                    read_exact(&file, at as u64, &mut buffers).map_err(|error| error.kind());
                match content.get(at..at + len) {
                    Some(expected) => assert!(result.is_ok() && into == expected, "{at} {len}"),
                    None => assert_eq!(result, Err(io::ErrorKind::UnexpectedEof)),
                }
            }
        }
    }
}
