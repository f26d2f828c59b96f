//! The client settings of a file or a profile.

use std::path::Path;

use strandline_config::{ClientConfig, ClientFile, HostPort, Sources};

use crate::admin::error::AdminError;
use crate::settings::read_properties;

#[derive(Clone, Default)]
pub(crate) struct Source {
    /// Names it in messages.
    pub(crate) title: String,
    pub(crate) text: String,
}

impl Source {
    pub(crate) fn read(path: &Path) -> Result<Self, AdminError> {
        let title = path.display().to_string();
        let text = read_properties(path)
            .map_err(|error| AdminError::usage(format!("cannot read {title}: {error}")))?;
        Ok(Self { title, text })
    }

    pub(super) fn file(&self) -> Result<ClientFile, AdminError> {
        ClientFile::parse(&self.text)
            .map_err(|why| AdminError::usage(format!("{}: {why}", self.title)))
    }

    pub(crate) fn servers(&self) -> Result<Option<Vec<HostPort>>, AdminError> {
        let mut file = self.file()?;
        file.resolve_servers(&self.sources())
            .and_then(|()| file.servers())
            .map_err(|why| AdminError::usage(format!("{}: {why}", self.title)))
    }

    /// Also reads the files and variables that the settings refer to.
    pub(crate) fn config(&self) -> Result<ClientConfig, AdminError> {
        ClientConfig::load(&self.sources())
            .map_err(|all| AdminError::Settings(all.iter().map(ToString::to_string).collect()))
    }

    fn sources(&self) -> Sources {
        // The variables of a broker in the same container are not this client's settings.
        let variables = std::env::vars_os();
        let variables =
            variables.filter_map(|(k, v)| k.into_string().ok().zip(v.into_string().ok()));
        Sources {
            file: Some((self.title.clone(), self.text.clone())),
            environment: variables
                .filter(|variable| !variable.0.starts_with("STRANDLINE_"))
                .collect(),
            flags: Vec::new(),
            read_file: Some(|path| read_properties(path.as_ref())),
        }
    }
}
