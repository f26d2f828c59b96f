//! Tests of a whole broker in one process.

mod calls;
mod model;
