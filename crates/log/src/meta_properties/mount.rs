//! Proves that a directory's file system has stayed mounted, so that it still has its page cache.
//!
//! A file system whose device fails drops its unflushed writes, and can be mounted again in the same
//! boot, with the same device number and ordinary mount id. Linux has no id for a superblock, but
//! does not reuse these two numbers within a boot:
//! - The unique mount id of `statx`, from Linux 6.8. A new container or mount namespace changes it.
//! - The inode of the directory that a file system adds to sysfs while it is mounted. It is the same in
//!   all containers, and every user can read it. Inodes of `/proc` are reused.
//!
//! Either is a proof if it is unchanged. Without a proof, the file system counts as mounted again.

use std::collections::BTreeSet;
use std::fmt;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, CWD, FsWord, StatxFlags};

const SYSFS: &str = "/sys";
/// `STATX_MNT_ID_UNIQUE`, for which `rustix` has no name.
const UNIQUE_MOUNT_ID: StatxFlags = StatxFlags::from_bits_retain(0x4000);
const TMPFS_MAGIC: FsWord = 0x0102_1994;
/// The directories of sysfs with an entry for each mounted file system of a kind.
const KINDS: [&str; 4] = ["fs/ext4", "fs/xfs", "fs/btrfs", "fs/f2fs"];
/// NFS, FUSE, Ceph and ZFS add an entry here for each mounted file system.
const BACKING_DEVICES: &str = "class/bdi";

/// What identifies one period in which a file system is mounted. It is valid within one boot.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Mount {
    unique_id: Option<u64>,
    sysfs_inodes: BTreeSet<u64>,
    /// An unmount would have deleted the files.
    is_in_memory: bool,
}

impl Mount {
    /// Examines the file system of `dir`. Leaves out what the kernel does not show.
    pub(crate) fn of(dir: &Path) -> Self {
        let status = rustix::fs::statx(CWD, dir, AtFlags::empty(), UNIQUE_MOUNT_ID).ok();
        let status = status.filter(|status| status.stx_mask & UNIQUE_MOUNT_ID.bits() != 0);
        let device = fs::metadata(dir).map(|found| found.dev());
        let inodes = device.map(|device| sysfs_inodes(Path::new(SYSFS), device));
        Self {
            unique_id: status.map(|status| status.stx_mnt_id),
            sysfs_inodes: inodes.unwrap_or_default(),
            is_in_memory: rustix::fs::statfs(dir).is_ok_and(|found| found.f_type == TMPFS_MAGIC),
        }
    }

    /// Reads the text that `Display` writes. Skips unknown lines.
    pub(crate) fn parse(text: &str) -> Self {
        let mut mount = Self::default();
        for line in text.lines() {
            match line.split_once(' ').unwrap_or((line, "")) {
                ("mount", id) => mount.unique_id = id.parse().ok(),
                ("sysfs", inode) => mount.sysfs_inodes.extend(inode.parse::<u64>()),
                ("tmpfs", _) => mount.is_in_memory = true,
                _ => {}
            }
        }
        mount
    }

    /// Returns true if the file system is proven to have stayed mounted since `earlier`.
    pub(crate) fn continues(&self, earlier: &Self) -> bool {
        let is_same_mount = earlier.unique_id.is_some() && earlier.unique_id == self.unique_id;
        let has_same_entries =
            !earlier.sysfs_inodes.is_empty() && earlier.sysfs_inodes.is_subset(&self.sysfs_inodes);
        is_same_mount || has_same_entries || earlier.is_in_memory && self.is_in_memory
    }
}

impl fmt::Display for Mount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(id) = self.unique_id {
            writeln!(f, "mount {id}")?;
        }
        for inode in &self.sysfs_inodes {
            writeln!(f, "sysfs {inode}")?;
        }
        if self.is_in_memory {
            writeln!(f, "tmpfs")?;
        }
        Ok(())
    }
}

/// Returns the inodes of some entries of sysfs, one of which goes when the file system on `device` is unmounted.
fn sysfs_inodes(sysfs: &Path, device: u64) -> BTreeSet<u64> {
    let major = rustix::fs::major(device);
    let number = format!("{major}:{}", rustix::fs::minor(device));
    if major != 0 {
        // The backing device of a disk outlasts its file system, so it proves nothing.
        let disk = fs::read_link(sysfs.join("dev/block").join(number)).unwrap_or_default();
        let entries = KINDS.map(|kind| Some(sysfs.join(kind).join(disk.file_name()?)));
        return inodes(entries.into_iter().flatten());
    }
    let own = inodes([sysfs.join(BACKING_DEVICES).join(number)]);
    if !own.is_empty() {
        return own;
    }
    // The number of Btrfs, ZFS or an overlay names no entry, so all file systems must stay.
    let folders = KINDS.into_iter().chain([BACKING_DEVICES]);
    let entries = folders.flat_map(|folder| fs::read_dir(sysfs.join(folder)).into_iter().flatten());
    inodes(entries.flatten().map(|entry| entry.path()))
}

fn inodes(paths: impl IntoIterator<Item = PathBuf>) -> BTreeSet<u64> {
    let found = paths.into_iter().filter_map(|path| fs::metadata(path).ok());
    found.map(|entry| entry.ino()).collect()
}

#[cfg(test)]
mod tests {
    use rustix::fs::makedev;

    use super::*;

    #[test]
    fn either_number_proves_the_mount() {
        let continues = |earlier, now| Mount::parse(now).continues(&Mount::parse(earlier));
        let earlier = "mount 2147483836\nsysfs 21469\n";
        assert_eq!(Mount::parse(earlier).to_string(), earlier);
        assert!(continues(earlier, "mount 2147483860\nsysfs 21469\n"));
        assert!(continues(earlier, "mount 2147483836\n"));
        assert!(continues("mount 1\ntmpfs\n", "mount 2\ntmpfs\n"));
        assert!(!continues(earlier, "mount 2147483862\nsysfs 21590\n"));
        assert!(!continues(earlier, "mount 2147483860\ntmpfs\n"));
        assert!(!continues("", ""));
    }

    #[test]
    fn only_the_remount_of_a_possible_owner_ends_the_proof() {
        let folder = tempfile::tempdir().unwrap();
        let sysfs = folder.path();
        let entries = [
            "fs/ext4/sda1",
            "fs/xfs/dm-3",
            "fs/btrfs/id",
            "class/bdi/0:52",
            "class/bdi/zfs-1",
        ];
        for entry in entries.iter().chain(&["dev/block", "class/bdi/8:16"]) {
            fs::create_dir_all(sysfs.join(entry)).unwrap();
        }
        for (number, disk) in [("8:1", "sda1"), ("253:3", "dm-3"), ("8:16", "sdb")] {
            let link = sysfs.join("dev/block").join(number);
            std::os::unix::fs::symlink(format!("../../devices/{disk}"), link).unwrap();
        }
        let old = tempfile::tempdir().unwrap();
        let ended_by = |device| {
            let mount = || Mount {
                sysfs_inodes: sysfs_inodes(sysfs, device),
                ..Mount::default()
            };
            let ends = |entry: &&str| {
                let earlier = mount();
                // Keeping the old entry prevents the reuse of its inode.
                let kept = tempfile::tempdir_in(&old).unwrap().keep();
                fs::rename(sysfs.join(entry), kept).unwrap();
                fs::create_dir(sysfs.join(entry)).unwrap();
                !mount().continues(&earlier)
            };
            Vec::from_iter(entries.into_iter().filter(ends))
        };
        assert_eq!(ended_by(makedev(8, 1)), ["fs/ext4/sda1"]);
        assert_eq!(ended_by(makedev(253, 3)), ["fs/xfs/dm-3"]);
        assert_eq!(ended_by(makedev(0, 52)), ["class/bdi/0:52"]);
        assert_eq!(ended_by(makedev(0, 45)), entries);
        for unknown in [makedev(8, 16), makedev(9, 0)] {
            assert!(sysfs_inodes(sysfs, unknown).is_empty());
        }
    }
}
