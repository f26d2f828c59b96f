//! Puts a thread under Linux's scheduling policy `SCHED_BATCH`.
//!
//! Such a thread gets its usual share of the processor. But when it wakes up, it does not interrupt
//! a running thread.
#![allow(unsafe_code, reason = "rustix lacks this system call")]

/// Applies the policy to the calling thread. After a failure, the thread keeps its policy.
pub(crate) fn apply() {
    #[cfg(target_os = "linux")]
    {
        let priority: libc::c_int = 0;
        let this_thread: libc::pid_t = 0;
        let policy = libc::SCHED_BATCH;
        // SAFETY: the kernel's `sched_param` is one `int`. The call reads it and keeps no pointer.
        let result = unsafe {
            libc::syscall(
                libc::SYS_sched_setscheduler,
                this_thread,
                policy,
                &raw const priority,
            )
        };
        if result != 0 {
            let error = std::io::Error::last_os_error();
            tracing::debug!(%error, "cannot change the scheduling policy of a thread");
        }
    }
}
