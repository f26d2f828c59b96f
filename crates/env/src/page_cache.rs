//! Loads file ranges into the page cache, so that a later `sendfile` does not wait for the disk.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::OnceLock;

use rustix::fs::{Advice, fadvise};

/// A range of this size probably belongs to a reader that is catching up.
const SEQUENTIAL_BYTES: usize = 256 << 10;
/// Size of one read where the kernel cannot discard the bytes.
const READ_BYTES: usize = 64 << 10;

/// Blocks until `len` bytes at `position` are in the page cache, or the file ends.
///
/// Sending them to `/dev/null` waits for each page, and copies nothing.
pub fn load(file: &File, position: u64, len: usize) -> io::Result<()> {
    static NULL: OnceLock<Option<File>> = OnceLock::new();
    let null = NULL.get_or_init(|| File::options().write(true).open("/dev/null").ok());
    let mut at = position;
    let end = position + len as u64;
    if len >= SEQUENTIAL_BYTES {
        // This hint doubles the kernel's read-ahead, so the disk works while the range is sent.
        let _ = fadvise(file, 0, None, Advice::Sequential);
    }
    while at < end {
        let left = usize::try_from(end - at).unwrap_or(len);
        let sent = null
            .as_ref()
            .and_then(|null| rustix::fs::sendfile(null, file, Some(&mut { at }), left).ok());
        let loaded = match sent {
            Some(sent) => sent,
            // This also reports a real error of the file.
            None => file.read_at(&mut vec![0; left.min(READ_BYTES)], at)?,
        };
        if loaded == 0 {
            break;
        }
        at += loaded as u64;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::io::{IoSliceMut, Write};

    use rustix::io::{Errno, ReadWriteFlags, preadv2};

    use super::*;

    #[test]
    fn a_loaded_range_is_readable_without_waiting() {
        let mut file = tempfile::tempfile().unwrap();
        let content = vec![7; 8 << 20];
        file.write_all(&content).unwrap();
        file.sync_all().unwrap();
        fadvise(&file, 0, None, Advice::DontNeed).unwrap();

        load(&file, 4097, content.len()).unwrap();

        let mut found = vec![0; content.len() - 4097];
        let into = &mut [IoSliceMut::new(&mut found)];
        match preadv2(&file, into, 4097, ReadWriteFlags::NOWAIT) {
            // A file system in memory has no disk to wait for.
            Err(Errno::OPNOTSUPP) => {}
            read => assert_eq!(read, Ok(content.len() - 4097)),
        }
    }
}
