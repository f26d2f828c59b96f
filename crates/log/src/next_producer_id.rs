//! The file with the next unallocated producer id, which prevents reuse after older metadata is restored.

use std::path::{Path, PathBuf};

use parking_lot::Mutex;

use crate::error::LogError;
use crate::sys;

/// The file and its newest value. A hanging disk blocks only one caller.
#[derive(Debug)]
pub(crate) struct NextProducerId {
    path: PathBuf,
    /// The value, and whether a thread is writing the file.
    state: Mutex<(i64, bool)>,
}

impl NextProducerId {
    /// Reads the file. The value is 0 if there is none.
    pub(crate) fn read(dir: &Path) -> Self {
        let path = dir.join("next-producer-id");
        let text = std::fs::read_to_string(&path).ok();
        let value = text.and_then(|text| text.trim().parse().ok()).unwrap_or(0);
        Self {
            path,
            state: Mutex::new((value, false)),
        }
    }

    pub(crate) fn get(&self) -> i64 {
        self.state.lock().0
    }

    /// Stores a higher value, or leaves that to the thread that is already writing.
    pub(crate) fn raise(&self, next: i64) -> Result<(), LogError> {
        let mut state = self.state.lock();
        state.0 = state.0.max(next);
        if std::mem::replace(&mut state.1, true) {
            return Ok(());
        }
        loop {
            let value = state.0;
            drop(state);
            let result = sys::replace_file(&self.path, value.to_string().as_bytes(), false);
            state = self.state.lock();
            if state.0 == value {
                state.1 = false;
                return result;
            }
        }
    }
}
