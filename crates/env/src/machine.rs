//! Queries the machine or container for its memory, disk size, open file limit, host name and boot id.

use std::fs;
use std::path::{Path, PathBuf};

use crate::{files, simulation};

/// Fallback if the system does not report its memory.
const UNKNOWN_MEMORY_BYTES: u64 = 2 << 30;

/// The limits of cgroup v2. Above `memory.high`, the kernel slows the process down until it is unusable.
const V2_LIMITS: &[&str] = &["memory.max", "memory.high"];
const V1_LIMITS: &[&str] = &["memory.limit_in_bytes"];

/// Returns the bytes of memory available to this process: the machine's total or the lowest limit of
/// its cgroups, whichever is lower.
pub fn memory_bytes() -> u64 {
    let machine = meminfo_total(&fs::read_to_string("/proc/meminfo").unwrap_or_default());
    let group = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let limit = group_limit(&group, Path::new("/sys/fs/cgroup"));
    machine
        .into_iter()
        .chain(limit)
        .min()
        .unwrap_or(UNKNOWN_MEMORY_BYTES)
}

/// Returns the size in bytes of the file system that holds `path` or its nearest existing parent, or 0
/// if unknown.
pub fn disk_total_bytes(path: &Path) -> u64 {
    let space = path.ancestors().find_map(|path| {
        let path = if path.as_os_str().is_empty() {
            Path::new(".")
        } else {
            path
        };
        files::disk_space(path).ok()
    });
    space.map_or(0, |space| space.total)
}

/// Tries to raise the open file limit to the hard limit, and returns the resulting limit.
pub fn open_file_limit() -> u64 {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let limit = getrlimit(Resource::Nofile);
    let raised = Rlimit {
        current: limit.maximum,
        ..limit
    };
    let limit = match setrlimit(Resource::Nofile, raised) {
        Ok(()) => raised,
        Err(_) => limit,
    };
    limit.current.unwrap_or(u64::MAX)
}

/// Returns the host name, or `localhost` if there is none.
pub fn host_name() -> String {
    let name = rustix::system::uname();
    match name.nodename().to_str() {
        Ok(name) if !name.is_empty() => name.to_owned(),
        _ => "localhost".to_owned(),
    }
}

/// Returns a text that changes at each reboot, if the system has one.
pub fn boot_id() -> Option<String> {
    simulation::ask(|machine| machine.boot_id())
        .or_else(|| fs::read_to_string("/proc/sys/kernel/random/boot_id").ok())
}

fn meminfo_total(text: &str) -> Option<u64> {
    let line = text
        .lines()
        .find_map(|line| line.strip_prefix("MemTotal:"))?;
    let kib: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kib * 1024)
}

/// Returns the lowest memory limit of a process's cgroups and their parents. `group` is the text of
/// `/proc/self/cgroup`.
fn group_limit(group: &str, root: &Path) -> Option<u64> {
    let folders = group.lines().filter_map(|line| {
        let mut parts = line.splitn(3, ':');
        let _ = parts.next()?;
        let controllers = parts.next()?;
        let path = parts.next()?;
        let path = path.trim_start_matches('/');
        // cgroup v2 has one unnamed hierarchy. v1 has a hierarchy per controller.
        match controllers {
            "" => Some((root.join(path), root.to_path_buf(), V2_LIMITS)),
            "memory" => {
                let root = root.join("memory");
                Some((root.join(path), root, V1_LIMITS))
            }
            _ => None,
        }
    });
    folders
        .flat_map(|(folder, root, files)| limits(folder, &root, files))
        .min()
}

fn limits(folder: PathBuf, root: &Path, files: &[&str]) -> Vec<u64> {
    let inside = folder
        .ancestors()
        .take_while(|folder| folder.starts_with(root));
    inside
        .flat_map(|folder| files.iter().map(|file| folder.join(file)))
        .filter_map(|file| fs::read_to_string(file).ok()?.trim().parse().ok())
        .collect()
}

/// Returns the size of the file systems that hold these directories, and counts each once. Blocks.
pub fn provisioned_bytes<'a>(directories: impl Iterator<Item = &'a Path>) -> u64 {
    let sizes = directories.filter_map(|directory| {
        Some((
            rustix::fs::stat(directory).ok()?.st_dev,
            disk_total_bytes(directory),
        ))
    });
    sizes
        .collect::<std::collections::HashMap<_, _>>()
        .values()
        .sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn open_file_limit_is_raised_to_the_hard_limit() {
        use rustix::process::{Resource, getrlimit};
        let limit = open_file_limit();
        let now = getrlimit(Resource::Nofile);
        assert_eq!(now.current, now.maximum);
        assert_eq!(limit, now.current.unwrap_or(u64::MAX));
    }

    #[test]
    fn memory_is_the_minimum_of_machine_and_cgroup_limits() {
        assert_eq!(
            meminfo_total("A: 1 kB\nMemTotal:   24684 kB\n"),
            Some(24684 * 1024)
        );
        assert_eq!(meminfo_total("nothing"), None);
        let root = tempfile::tempdir().unwrap();
        let inner = root.path().join("a/b");
        fs::create_dir_all(&inner).unwrap();
        fs::write(root.path().join("a/memory.max"), "1000\n").unwrap();
        fs::write(inner.join("memory.max"), "max\n").unwrap();
        assert_eq!(group_limit("0::/a/b\n", root.path()), Some(1000));
        fs::write(inner.join("memory.max"), "500\n").unwrap();
        assert_eq!(group_limit("0::/a/b\n", root.path()), Some(500));
        assert_eq!(group_limit("0::/other\n5:cpu:/x\n", root.path()), None);
        assert!(memory_bytes() > 1 << 20);
    }

    #[test]
    fn memory_high_of_the_service_or_its_slice_is_a_limit() {
        let root = tempfile::tempdir().unwrap();
        let slice = root.path().join("system.slice");
        let service = slice.join("strandline.service");
        fs::create_dir_all(&service).unwrap();
        let limit = || group_limit("0::/system.slice/strandline.service\n", root.path());
        fs::write(service.join("memory.high"), "max\n").unwrap();
        assert_eq!(limit(), None);
        fs::write(service.join("memory.max"), "900\n").unwrap();
        fs::write(slice.join("memory.high"), "800\n").unwrap();
        assert_eq!(limit(), Some(800));
        fs::write(service.join("memory.high"), "700\n").unwrap();
        assert_eq!(limit(), Some(700));
        fs::write(service.join("memory.max"), "600\n").unwrap();
        assert_eq!(limit(), Some(600));
    }

    #[test]
    fn free_disk_space_is_reported_for_a_missing_path() {
        let dir = tempfile::tempdir().unwrap();
        assert!(disk_total_bytes(&dir.path().join("a/b/c")) > 0);
        assert!(disk_total_bytes(Path::new("surely/not/here")) > 0);
        assert!(!host_name().is_empty());
    }
}
