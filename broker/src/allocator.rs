//! The global allocator, and a function that returns freed memory to the operating system.
#![allow(unsafe_code)]

// With this allocator, reserved but untouched memory costs nothing and small blocks are cheap. See
// docs/ARCHITECTURE.md.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

// SAFETY: the signature matches the declaration in mimalloc.h.
unsafe extern "C" {
    fn mi_collect(force: bool);
}

/// Returns all free memory to the operating system, regardless of which thread freed it.
pub(crate) fn give_back() {
    // SAFETY: any thread may call this at any time. It does not release memory that is in use.
    unsafe { mi_collect(true) }
}
