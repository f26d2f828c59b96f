//! A disk that loses what was not flushed.
//!
//! Its files are real ones on a tmpfs, which does not reuse the numbers of inodes. Each flush copies
//! the content of one inode, and a power cut can return each inode to its copy.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{DirEntryExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use strandline_env::DiskSpace;

use super::{chance, draw, one_of, system};

/// The size of a few batches.
const LAST_BYTES: u64 = 1000;

type Entries = BTreeMap<OsString, Entry>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Entry {
    inode: u64,
    is_folder: bool,
}

/// The content of some inodes.
#[derive(Default)]
struct Contents {
    files: BTreeMap<u64, Vec<u8>>,
    folders: BTreeMap<u64, Entries>,
}

impl Contents {
    fn of_tree(root: &Path) -> Self {
        let mut contents = Self::default();
        visit(root, &mut |path| contents.add(path).unwrap());
        contents
    }

    fn add(&mut self, path: &Path) -> io::Result<()> {
        let metadata = path.metadata()?;
        if metadata.is_dir() {
            self.folders.insert(metadata.ino(), entries_of(path)?);
        } else {
            self.files.insert(metadata.ino(), fs::read(path)?);
        }
        Ok(())
    }
}

pub(crate) struct Disk {
    pub(crate) root: PathBuf,
    flushed: RefCell<Contents>,
}

impl Disk {
    /// The reserve of a log directory takes real memory, and is a part of this size.
    pub(super) const SPACE: DiskSpace = DiskSpace {
        total: 256 << 20,
        used: 16 << 20,
        available: 240 << 20,
    };

    pub(crate) fn new(root: PathBuf) -> Self {
        fs::create_dir(&root).unwrap();
        let flushed = RefCell::default();
        Self { root, flushed }
    }

    pub(super) fn flush(&self, file: &File) -> io::Result<()> {
        // The file may be open only for writing, or have lost its name.
        let path = format!("/proc/self/fd/{}", file.as_raw_fd());
        self.flushed.borrow_mut().add(path.as_ref())
    }

    pub(super) fn flush_all(&self) {
        self.flushed.replace(Contents::of_tree(&self.root));
    }

    /// Gives the changed files their simulated time. Otherwise they get that of the next look.
    pub(crate) fn stamp_files(&self) {
        visit(&self.root, &mut |path| drop(path.metadata()));
    }

    /// Releases the locks of a process that has ended.
    pub(super) fn close_files(&self) {
        self.stamp_files();
        let open = Vec::from_iter(fs::read_dir("/proc/self/fd").unwrap().flatten());
        for entry in open {
            if fs::read_link(entry.path()).is_ok_and(|file| file.starts_with(&self.root)) {
                system::close(entry.file_name().to_str().unwrap().parse().unwrap());
            }
        }
    }

    /// Replaces the disk, or the one that has this directory, with an empty one.
    pub(crate) fn empty(&self, folder: &str) {
        let path = self.root.join(folder);
        fs::remove_dir_all(&path).unwrap();
        fs::create_dir(&path).unwrap();
        self.flush_all();
    }

    pub(super) fn lose_unflushed(&self) {
        let power_cut = PowerCut {
            flushed: &self.flushed.take(),
            cached: &Contents::of_tree(&self.root),
            written_back_percent: draw(0..one_of(&[1, 100])),
        };
        power_cut.restore_folder(&self.root, self.root.metadata().unwrap().ino());
        self.flush_all();
    }
}

struct PowerCut<'a> {
    flushed: &'a Contents,
    cached: &'a Contents,
    /// The share of the inodes whose changes the kernel had written by itself.
    written_back_percent: u64,
}

impl PowerCut<'_> {
    fn surviving<'a, T>(&self, flushed: Option<&'a T>, cached: Option<&'a T>) -> Option<&'a T> {
        cached
            .filter(|_| chance(self.written_back_percent))
            .or(flushed)
    }

    fn restore_folder(&self, path: &Path, inode: u64) {
        let entries = self.surviving(
            self.flushed.folders.get(&inode),
            self.cached.folders.get(&inode),
        );
        let entries = entries.cloned().unwrap_or_default();
        if !path.is_dir() {
            fs::create_dir(path).unwrap();
        }
        for (name, entry) in entries_of(path).unwrap() {
            match entry.is_folder {
                _ if entries.get(&name) == Some(&entry) => {}
                true => fs::remove_dir_all(path.join(name)).unwrap(),
                false => fs::remove_file(path.join(name)).unwrap(),
            }
        }
        for (name, entry) in entries {
            match entry.is_folder {
                true => self.restore_folder(&path.join(name), entry.inode),
                false => self.restore_file(&path.join(name), entry.inode),
            }
        }
    }

    fn restore_file(&self, path: &Path, inode: u64) {
        let cached = self.cached.files.get(&inode);
        let content = self.surviving(self.flushed.files.get(&inode), cached);
        let mut content = content.map_or(&[][..], Vec::as_slice);
        // An append can be torn anywhere. The kernel writes the oldest pages first, so often only the last ones lack.
        if let Some(longer) = cached.filter(|cached| cached.starts_with(content) && chance(70)) {
            let unflushed = (longer.len() - content.len()) as u64;
            let lost = draw(0..unflushed.min(one_of(&[LAST_BYTES, u64::MAX])) + 1);
            content = &longer[..longer.len() - lost as usize];
        }
        if !fs::read(path).is_ok_and(|present| present == content) {
            fs::write(path, content).unwrap();
        }
    }
}

fn entries_of(folder: &Path) -> io::Result<Entries> {
    let entries = fs::read_dir(folder)?.map(|entry| {
        let entry = entry?;
        let found = Entry {
            inode: entry.ino(),
            is_folder: entry.file_type()?.is_dir(),
        };
        Ok((entry.file_name(), found))
    });
    entries.collect()
}

fn visit(folder: &Path, each: &mut impl FnMut(&Path)) {
    each(folder);
    for (name, entry) in entries_of(folder).unwrap() {
        match entry.is_folder {
            true => visit(&folder.join(name), each),
            false => each(&folder.join(name)),
        }
    }
}
