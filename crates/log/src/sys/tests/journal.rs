//! A journal of file system changes for simulating a power loss. All flushed changes survive, along
//! with an arbitrary part of the rest.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use parking_lot::Mutex;

/// One change. Files are identified by inode.
#[derive(Debug, Clone)]
pub(crate) enum Op {
    Folder(PathBuf),
    Create(PathBuf, u64),
    Write(u64, u64, Vec<u8>),
    SetLen(u64, u64),
    Rename(PathBuf, PathBuf),
    Remove(PathBuf),
    /// The file's changes before this op index are durable.
    Synced(u64, usize),
    /// The directory's entry changes before this op index are durable.
    FolderSynced(PathBuf, usize),
    AllSynced(usize),
    /// A label set by the test, such as a durability guarantee.
    Mark(&'static str, i64),
}

struct Journal {
    root: PathBuf,
    ops: Vec<Op>,
}

static JOURNALS: Mutex<Vec<Journal>> = Mutex::new(Vec::new());

/// Starts recording changes under `root`.
pub(crate) fn begin(root: &Path) {
    JOURNALS.lock().push(Journal {
        root: root.to_path_buf(),
        ops: Vec::new(),
    });
}

/// Stops recording and returns the changes.
pub(crate) fn end(root: &Path) -> Vec<Op> {
    let mut journals = JOURNALS.lock();
    let at = journals.iter().position(|j| j.root == root);
    at.map(|at| journals.swap_remove(at).ops)
        .unwrap_or_default()
}

/// Adds a label to the journal.
pub(crate) fn mark(root: &Path, what: &'static str, value: i64) {
    note(root, |_| Op::Mark(what, value));
}

fn note(path: &Path, op: impl FnOnce(usize) -> Op) {
    if let Some(journal) = JOURNALS
        .lock()
        .iter_mut()
        .find(|j| path.starts_with(&j.root))
    {
        let op = op(journal.ops.len());
        journal.ops.push(op);
    }
}

pub(super) fn path_of(file: &File) -> PathBuf {
    fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd())).unwrap_or_default()
}

fn inode(file: &File) -> u64 {
    file.metadata().map(|m| m.ino()).unwrap_or(0)
}

/// Returns the number of changes so far. A flush that starts now covers these changes.
pub(crate) fn position(path: &Path) -> usize {
    let journals = JOURNALS.lock();
    let found = journals.iter().find(|j| path.starts_with(&j.root));
    found.map_or(0, |j| j.ops.len())
}

pub(crate) fn position_of(file: &File) -> usize {
    if JOURNALS.lock().is_empty() {
        return 0;
    }
    position(&path_of(file))
}

fn on_file(file: &File, op: impl FnOnce(u64) -> Op) {
    if !JOURNALS.lock().is_empty() {
        let inode = inode(file);
        note(&path_of(file), |_| op(inode));
    }
}

/// Returns the bytes of a vectored write.
pub(crate) fn joined(pieces: &[io::IoSlice<'_>]) -> Vec<u8> {
    pieces
        .iter()
        .flat_map(|piece| piece.iter().copied())
        .collect()
}

pub(crate) fn created(path: &Path, file: &File) {
    let inode = inode(file);
    note(path, |_| Op::Create(path.to_path_buf(), inode));
}

pub(crate) fn folder_made(path: &Path) {
    note(path, |_| Op::Folder(path.to_path_buf()));
}

pub(crate) fn wrote(file: &File, position: u64, bytes: &[u8]) {
    on_file(file, |inode| Op::Write(inode, position, bytes.to_vec()));
}

pub(crate) fn set_len(file: &File, len: u64) {
    on_file(file, |inode| Op::SetLen(inode, len));
}

pub(crate) fn synced(file: &File, until: usize) {
    on_file(file, |inode| Op::Synced(inode, until));
}

pub(crate) fn folder_synced(folder: &Path, until: usize) {
    note(folder, |_| Op::FolderSynced(folder.to_path_buf(), until));
}

pub(crate) fn all_synced(folder: &Path, until: usize) {
    note(folder, |_| Op::AllSynced(until));
}

pub(crate) fn renamed(from: &Path, to: &Path) {
    note(from, |_| Op::Rename(from.to_path_buf(), to.to_path_buf()));
}

pub(crate) fn removed(path: &Path) {
    note(path, |_| Op::Remove(path.to_path_buf()));
}

/// Identifies a file by its inode and the index of the op that created it. The inode alone is not
/// enough: it can be reused before the old file's removal is durable.
type FileId = (u64, usize);

/// Maps each inode to its current file during a replay.
#[derive(Default)]
struct Inodes(BTreeMap<u64, usize>);

impl Inodes {
    fn made(&mut self, inode: u64, number: usize) -> FileId {
        self.0.insert(inode, number);
        (inode, number)
    }

    fn id(&self, inode: u64) -> FileId {
        (inode, self.0.get(&inode).copied().unwrap_or(0))
    }
}

/// The contents of the disk after a simulated power loss.
pub(crate) struct Disk {
    folders: Vec<PathBuf>,
    names: BTreeMap<PathBuf, FileId>,
    contents: BTreeMap<FileId, Vec<u8>>,
}

impl Disk {
    /// Simulates a power loss before op `at`. `rng` chooses which unflushed changes survive: a
    /// prefix of each directory's changes, and any subset of each file's writes and length changes.
    /// Writes may be torn.
    pub(crate) fn after_cut(ops: &[Op], at: usize, rng: &mut dyn FnMut(usize) -> usize) -> Self {
        let ops = &ops[..at];
        let mut disk = Self {
            folders: Vec::new(),
            names: BTreeMap::new(),
            contents: BTreeMap::new(),
        };
        let mut names_until: BTreeMap<PathBuf, usize> = BTreeMap::new();
        let mut file_until: BTreeMap<FileId, usize> = BTreeMap::new();
        let mut all_until = 0;
        let mut inodes = Inodes::default();
        for (number, op) in ops.iter().enumerate() {
            match op {
                Op::Create(_, inode) => {
                    inodes.made(*inode, number);
                }
                Op::Synced(inode, until) => {
                    let known = file_until.entry(inodes.id(*inode)).or_default();
                    *known = (*known).max(*until);
                }
                Op::FolderSynced(folder, until) => {
                    let known = names_until.entry(folder.clone()).or_default();
                    *known = (*known).max(*until);
                }
                Op::AllSynced(until) => all_until = all_until.max(*until),
                _ => {}
            }
        }
        // Directory changes reach the disk in order, so a prefix of them survives.
        let mut reached: BTreeMap<PathBuf, usize> = BTreeMap::new();
        let mut name_is_there =
            |path: &Path, number: usize, rng: &mut dyn FnMut(usize) -> usize| {
                let folder = path.parent().unwrap_or(path).to_path_buf();
                let least = names_until
                    .get(&folder)
                    .copied()
                    .unwrap_or(0)
                    .max(all_until);
                let point = *reached
                    .entry(folder)
                    .or_insert_with(|| least + rng(at - least.min(at) + 1));
                number < point
            };
        let is_on_device = |id: FileId, number: usize| {
            number < all_until || file_until.get(&id).is_some_and(|until| number < *until)
        };
        let mut inodes = Inodes::default();
        for (number, op) in ops.iter().enumerate() {
            match op {
                // Creating a directory counts as durable, but its contents may not be.
                Op::Folder(path) => disk.folders.push(path.clone()),
                Op::Create(path, inode) => {
                    let id = inodes.made(*inode, number);
                    if name_is_there(path, number, rng) {
                        disk.names.insert(path.clone(), id);
                    }
                }
                Op::Rename(from, to) => {
                    if name_is_there(to, number, rng) {
                        disk.rename(from, to);
                    }
                }
                Op::Remove(path) => {
                    if name_is_there(path, number, rng) {
                        disk.names.retain(|name, _| !name.starts_with(path));
                    }
                }
                Op::Write(inode, position, bytes) => {
                    let id = inodes.id(*inode);
                    let is_durable = is_on_device(id, number);
                    let part = if is_durable {
                        bytes.len()
                    } else {
                        rng(bytes.len() + 1)
                    };
                    if is_durable || rng(2) == 1 {
                        disk.write(id, *position as usize, &bytes[..part]);
                    }
                }
                // Like a write, an unflushed length change may be lost.
                Op::SetLen(inode, len) => {
                    let id = inodes.id(*inode);
                    if is_on_device(id, number) || rng(2) == 1 {
                        let content = disk.contents.entry(id).or_default();
                        content.resize(*len as usize, 0);
                    }
                }
                Op::Synced(..) | Op::FolderSynced(..) | Op::AllSynced(_) | Op::Mark(..) => {}
            }
        }
        disk
    }

    fn write(&mut self, id: FileId, position: usize, bytes: &[u8]) {
        let content = self.contents.entry(id).or_default();
        let end = position + bytes.len();
        if content.len() < end {
            content.resize(end, 0);
        }
        content[position..end].copy_from_slice(bytes);
    }

    fn rename(&mut self, from: &Path, to: &Path) {
        if let Some(id) = self.names.remove(from) {
            self.names.insert(to.to_path_buf(), id);
        }
        for folder in self.folders.iter_mut().filter(|folder| *folder == from) {
            to.clone_into(folder);
        }
        // Renaming a directory also moves its contents.
        let inside: Vec<_> = self
            .names
            .keys()
            .filter(|n| n.starts_with(from))
            .cloned()
            .collect();
        for name in inside {
            if let Ok(rest) = name.strip_prefix(from)
                && let Some(id) = self.names.get(&name).copied()
            {
                self.names.remove(&name);
                self.names.insert(to.join(rest), id);
            }
        }
    }

    /// Writes the simulated contents of `root` to `target`.
    pub(crate) fn write_to(&self, root: &Path, target: &Path) -> io::Result<()> {
        let moved = |path: &Path| target.join(path.strip_prefix(root).unwrap_or(path));
        for folder in &self.folders {
            fs::create_dir_all(moved(folder))?;
        }
        for (name, id) in &self.names {
            let path = moved(name);
            if let Some(parent) = path.parent() {
                fs::create_dir_all(parent)?;
            }
            fs::write(path, self.contents.get(id).map_or(&[][..], Vec::as_slice))?;
        }
        Ok(())
    }
}
