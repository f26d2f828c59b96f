//! Disables huge pages before `main`, because the first allocation would already use one.
//!
//! An idle broker was measured to use 3 MiB more if huge pages are only disabled in `main`.
#![allow(unsafe_code)]

// SAFETY: the section holds pointers to functions without arguments. The loader calls them once
// before `main`, while only one thread exists. This function makes one system call and does not
// need the Rust runtime. It neither unwinds nor depends on other functions in the section.
#[cfg(target_os = "linux")]
#[used]
#[unsafe(link_section = ".init_array")]
static DISABLE_HUGE_PAGES: extern "C" fn() = disable_until_busy;

#[cfg(target_os = "linux")]
extern "C" fn disable_until_busy() {
    strandline_env::huge_pages::disable_until_busy();
}
