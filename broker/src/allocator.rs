//! The global allocator, and a function that returns freed memory to the operating system.
#![allow(unsafe_code)]

use std::alloc::{GlobalAlloc, Layout};
use std::ffi::c_void;

use mimalloc::MiMalloc;

/// Every block of mimalloc has at least this alignment.
const MIN_ALIGNMENT: usize = align_of::<usize>();

// With this allocator, reserved but untouched memory costs nothing and small blocks are cheap. See
// docs/ARCHITECTURE.md.
#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

// SAFETY: the signatures match the declarations in mimalloc.h.
unsafe extern "C" {
    fn mi_malloc(size: usize) -> *mut c_void;
    fn mi_collect(force: bool);
}

/// Mimalloc, with a shortcut. [`MiMalloc`] always asks for aligned blocks, which takes twice as long.
struct Allocator;

// SAFETY: all blocks come from mimalloc, and `MiMalloc` frees and resizes any of its blocks.
unsafe impl GlobalAlloc for Allocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if layout.align() <= MIN_ALIGNMENT {
            // SAFETY: this returns null, or a block of this size with `MIN_ALIGNMENT`.
            return unsafe { mi_malloc(layout.size()).cast() };
        }
        // SAFETY: the caller gives the same guarantees.
        unsafe { MiMalloc.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller gives the same guarantees.
        unsafe { MiMalloc.alloc_zeroed(layout) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: the caller gives the same guarantees.
        unsafe { MiMalloc.dealloc(block, layout) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, new_size: usize) -> *mut u8 {
        // SAFETY: the caller gives the same guarantees.
        unsafe { MiMalloc.realloc(block, layout, new_size) }
    }
}

/// Returns all free memory to the operating system, regardless of which thread freed it.
pub(crate) fn give_back() {
    // SAFETY: any thread may call this at any time. It does not release memory that is in use.
    unsafe { mi_collect(true) }
}
