//! Stores what the broker must check before it trusts a directory's logs. Rules: H-3.

use crate::error::LogError;
use crate::log_dir::LogDir;
use crate::sys;

const FILE_NAME: &str = "standing";

impl LogDir {
    /// Returns the text of [`LogDir::set_standing`], if there is one. Blocks.
    pub fn standing(&self) -> Option<String> {
        std::fs::read_to_string(self.path().join(FILE_NAME)).ok()
    }

    /// Durably stores what the broker must still check before it trusts these logs. Blocks.
    pub fn set_standing(&self, text: &str) -> Result<(), LogError> {
        self.shared.check_running()?;
        sys::replace_file(&self.path().join(FILE_NAME), text.as_bytes(), true)
    }
}
