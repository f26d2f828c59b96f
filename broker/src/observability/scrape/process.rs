//! The metrics of the process and its disks. The process has Prometheus's standard names.

use std::fs;
use std::path::PathBuf;

use rustix::process::{Resource, getrlimit};
use rustix::time::{ClockId, clock_gettime};
use strandline_env::files;
use strandline_telemetry::{Labels, Page};

pub(super) fn write(page: &mut Page, started_ms: i64) {
    let cpu = clock_gettime(ClockId::ProcessCPUTime);
    let seconds = cpu.tv_sec as f64 + cpu.tv_nsec as f64 / 1e9;
    let help = "User and system CPU time";
    let sample = [(Labels::default(), seconds)];
    page.counters(&["process_cpu_seconds_total"], help, sample);
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let resident = field(&status, "VmRSS:").map(|kib| kib * 1024);
    let open = fs::read_dir("/proc/self/fd").map(|handles| handles.count() as u64);
    let limit = Some(strandline_env::memory_bytes());
    let started = u64::try_from(started_ms / 1000).ok();
    let max_open = getrlimit(Resource::Nofile).current;
    for (name, help, value) in [
        ("process_resident_memory_bytes", "Resident memory", resident),
        (
            "strandline_memory_limit_bytes",
            "Memory of the machine or container",
            limit,
        ),
        ("process_threads", "Threads", field(&status, "Threads:")),
        ("process_open_fds", "Open file handles", open.ok()),
        ("process_max_fds", "Limit of open file handles", max_open),
        (
            "process_start_time_seconds",
            "Unix time of the start",
            started,
        ),
    ] {
        page.gauges(&[name], help, value.map(|value| (Labels::default(), value)));
    }
}

/// Writes the space on the file system of each directory. Omits a directory that has failed.
pub(super) fn write_disks(page: &mut Page, directories: &[PathBuf]) {
    let disks = directories.iter().filter_map(|path| {
        let disk = files::disk_space(path).ok()?;
        let labels = Labels::of("directory", path.display());
        Some((labels, disk.available, disk.total))
    });
    let disks: Vec<_> = disks.collect();
    page.gauges(
        &["strandline_disk_free_bytes"],
        "Usable space on the directory's file system",
        disks.iter().map(|(labels, free, _)| (labels, free)),
    );
    page.gauges(
        &["strandline_disk_size_bytes"],
        "Size of the directory's file system",
        disks.iter().map(|(labels, _, size)| (labels, size)),
    );
    let provisioned = strandline_env::provisioned_bytes(directories.iter().map(PathBuf::as_path));
    page.gauges(
        &["strandline_disk_provisioned_bytes"],
        "Size of all these file systems, each counted once",
        [(Labels::default(), provisioned)],
    );
}

fn field(status: &str, name: &str) -> Option<u64> {
    let value = status.lines().find_map(|line| line.strip_prefix(name))?;
    value.split_whitespace().next()?.parse().ok()
}
