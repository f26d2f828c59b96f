//! Writes the bucket that `tests/cold_tier/released.rs` reads: run it once for each released version.
//!
//! `cargo run -p strandline-tiering --example write_bucket -- tiering/tests/buckets/VERSION`

#![allow(
    dead_code,
    unused_imports,
    clippy::unwrap_used,
    reason = "shares the helpers of the tests"
)]

#[path = "../tests/cold_tier/released.rs"]
mod released;
#[path = "../tests/cold_tier/support.rs"]
mod support;

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let folder = std::env::args().nth(1).unwrap();
    strandline_env::files::create_folders(folder.as_ref()).unwrap();
    let folder = std::path::absolute(folder).unwrap();
    released::write(&support::bucket(&format!("file://{}", folder.display()))).await;
}
