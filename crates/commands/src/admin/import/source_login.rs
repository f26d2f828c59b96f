//! Reads the file of `--source-config` for the brokers, which log in at the source.

use std::path::Path;

use strandline_calls::import::Report;
use strandline_security::PortableClient;
use strandline_types::SourceAccess;

use crate::admin::connect::client_config;
use crate::admin::error::AdminError;
use crate::admin::user_text::note;

#[derive(Default)]
pub(super) struct SourceLogin {
    /// `None` without a file.
    pub(super) access: Option<SourceAccess>,
    /// The messages about the file's settings that do not reach the brokers.
    warnings: Vec<String>,
}

impl SourceLogin {
    pub(super) fn read(path: Option<&Path>) -> Result<Self, AdminError> {
        if path.is_none() {
            return Ok(Self::default());
        }
        let config = client_config(path)?;
        let warnings = config.unused.warnings();
        let refusals = config.unused.refusals();
        let packed = match refusals.is_empty() {
            true => PortableClient::pack(&config)
                .map_err(|why| AdminError::usage(format!("--source-config: {why}"))),
            false => Err(AdminError::Settings(refusals)),
        };
        let packed = packed.inspect_err(|_| print(&warnings))?;
        Ok(Self {
            access: Some(SourceAccess(packed)),
            warnings,
        })
    }

    /// Puts the warnings into the report. Without one it prints them, because they may explain the failure.
    pub(super) fn add_warnings(
        self,
        response: Result<Report, AdminError>,
    ) -> Result<Report, AdminError> {
        let mut report = response.inspect_err(|_| print(&self.warnings))?;
        report.notes.splice(0..0, self.warnings);
        Ok(report)
    }
}

fn print(warnings: &[String]) {
    warnings.iter().for_each(|warning| note(warning));
}
