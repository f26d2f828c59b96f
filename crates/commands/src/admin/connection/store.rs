//! The profiles in the user's configuration directory: one properties file each.
//!
//! **Crash safety**: a file is replaced by a rename. Only its owner can ever read it.

use std::fs::{self, DirBuilder};
use std::io::{self, ErrorKind};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use strandline_env::files::{Draft, Readers};

use crate::admin::connection::source::Source;
use crate::admin::error::AdminError;
use crate::settings::{PROFILE_VARIABLE, read_properties};

const SUFFIX: &str = ".properties";
/// The file with the name of the chosen profile.
const CHOSEN: &str = "current";

pub(crate) fn load(name: &str) -> Result<Source, AdminError> {
    let path = path(name)?;
    let text = optional(&path, read_properties(&path))?;
    let text = text.ok_or_else(|| {
        AdminError::usage(format!(
            "profile {name} does not exist: see 'strandline profile list'"
        ))
    })?;
    Ok(Source {
        title: format!("profile {name}"),
        text,
    })
}

/// Returns the name of the profile that applies without `--profile`.
pub(crate) fn current() -> Result<Option<String>, AdminError> {
    match std::env::var_os(PROFILE_VARIABLE).filter(|name| !name.is_empty()) {
        Some(name) => Ok(Some(name.to_string_lossy().into_owned())),
        None => chosen(),
    }
}

pub(super) fn chosen() -> Result<Option<String>, AdminError> {
    // A service's user may have no home, or that of another user.
    let Some(folder) = folder().ok().filter(|folder| folder.is_dir()) else {
        return Ok(None);
    };
    let path = folder.join(CHOSEN);
    let text = optional(&path, read_properties(&path))?;
    Ok(text
        .map(|text| text.trim().to_owned())
        .filter(|name| !name.is_empty()))
}

pub(super) fn choose(name: Option<&str>) -> Result<(), AdminError> {
    write(&folder()?.join(CHOSEN), name.unwrap_or_default())
}

pub(crate) fn names() -> Result<Vec<String>, AdminError> {
    let folder = folder()?;
    let files = fs::read_dir(&folder).and_then(Iterator::collect::<io::Result<Vec<_>>>);
    let files = optional(&folder, files)?.unwrap_or_default();
    Ok(files
        .iter()
        .filter_map(|file| Some(file.file_name().to_str()?.strip_suffix(SUFFIX)?.to_owned()))
        .collect())
}

pub(crate) fn save(name: &str, text: &str) -> Result<(), AdminError> {
    write(&path(name)?, text)
}

pub(super) fn delete(name: &str) -> Result<(), AdminError> {
    let path = path(name)?;
    fs::remove_file(&path).map_err(|error| failure(&path, &error))
}

pub(super) fn path(name: &str) -> Result<PathBuf, AdminError> {
    let is_legal = |character: char| character.is_alphanumeric() || "._-".contains(character);
    match name.starts_with(char::is_alphanumeric) && name.chars().all(is_legal) {
        true => Ok(folder()?.join(format!("{name}{SUFFIX}"))),
        false => Err(AdminError::usage(format!(
            "{name:?} cannot name a profile: use letters and digits, and after them also . _ -"
        ))),
    }
}

fn folder() -> Result<PathBuf, AdminError> {
    let variable = |name| {
        std::env::var_os(name)
            .filter(|value| !value.is_empty())
            .map(PathBuf::from)
    };
    let base = variable("XDG_CONFIG_HOME").or_else(|| Some(variable("HOME")?.join(".config")));
    base.map(|base| base.join("strandline/profiles"))
        .ok_or_else(|| AdminError::usage("profiles need HOME or XDG_CONFIG_HOME".to_owned()))
}

fn write(path: &Path, text: &str) -> Result<(), AdminError> {
    let folder = folder()?;
    let draft = folder.join(format!(".{}", strandline_env::random_uuid()));
    let steps = || {
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&folder)?;
        let draft = Draft::write(draft, text.as_bytes(), Readers::Owner)?;
        draft.flushed()?.rename_to(path).map(drop)
    };
    steps().map_err(|error| failure(path, &error))
}

fn optional<T>(path: &Path, result: io::Result<T>) -> Result<Option<T>, AdminError> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some).map_err(|error| failure(path, &error)),
    }
}

fn failure(path: &Path, error: &io::Error) -> AdminError {
    AdminError::Refused(format!("cannot use {}: {error}", path.display()))
}
