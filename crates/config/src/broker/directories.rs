//! Finds the node's directories.
//!
//! Kafka keeps everything in `log.dirs`. With that setting alone, the data directory is therefore a
//! folder in the first log directory. Data that exists stays in use if the list changes.

use std::path::{Component, Path, PathBuf};

use strandline_types::DATA_FOLDER;

use crate::error::{ConfigErrors, ConfigWarning, Origin, conflict};
use crate::layers::Layers;

/// Returns `true` if an earlier run has left metadata or objects in a directory.
pub(crate) type HasData<'a> = &'a dyn Fn(&Path) -> bool;

pub(crate) const DATA_DIR: &str = "strandline.data.dir";

/// Derives the data directory from the log directories, unless the settings name it.
pub(crate) fn derive_data_dir(
    layers: &mut Layers,
    current_dir: &Path,
    has_data: HasData<'_>,
    errors: &mut ConfigErrors,
) -> Option<ConfigWarning> {
    let given = layers
        .given
        .get("log.dirs")
        .or(layers.given.get("log.dir"))?;
    let log_dirs = given
        .text
        .split(',')
        .map(|dir| absolute(current_dir, dir.trim()));
    let usual = absolute(current_dir, &layers.static_text(DATA_DIR));
    let is_apart = !log_dirs.clone().any(|dir| dir.starts_with(&usual));
    let apart = is_apart.then(|| ConfigWarning::DataApart(usual.clone()));
    if let Some(data_dir) = layers.given.get(DATA_DIR) {
        // The file of our image sets the data directory, and the user may have mounted only Kafka's.
        let is_kafkas =
            matches!(&given.origin, Origin::Environment(name) if name.starts_with("KAFKA_"));
        let apart = apart.filter(|_| is_kafkas && matches!(data_dir.origin, Origin::File { .. }));
        let has_own_places = ["metadata.log.dir", "strandline.store.url"]
            .iter()
            .all(|name| layers.given.contains_key(name));
        if apart.is_some() && !has_own_places && !has_data(&usual.join("metadata")) {
            errors.0.push(conflict(&[("log.dirs", &given.text), (DATA_DIR, &data_dir.text)], "the metadata and the default bucket would be outside Kafka's volume: set STRANDLINE_DATA_DIR to a durable directory, such as the folder strandline.data in the log directory"));
        }
        return apart;
    }
    let places: Vec<_> = log_dirs
        .map(|dir| dir.join(DATA_FOLDER))
        .chain([usual.clone()])
        .collect();
    let used = |folder, setting| {
        let found = places.iter().find(|place| has_data(&place.join(folder)));
        found.filter(|_| !layers.given.contains_key(setting))
    };
    let used =
        used("metadata", "metadata.log.dir").or_else(|| used("bucket", "strandline.store.url"));
    let place = used.or(places.first())?;
    layers
        .derived
        .insert(DATA_DIR, place.to_string_lossy().into_owned());
    apart.filter(|_| *place == usual)
}

/// Returns the directory for the metadata's files. In a log directory they need a folder, because
/// both have a lock and a `meta.properties`.
pub(crate) fn metadata_dir(given: PathBuf, log_dirs: &[PathBuf], has_data: HasData<'_>) -> PathBuf {
    let inner = given.join(DATA_FOLDER).join("metadata");
    match log_dirs.contains(&given) || has_data(&inner) {
        true => inner,
        false => given,
    }
}

/// Makes a path absolute and removes `.` components. Keeps `..`, because resolving it would give
/// the wrong path after a symbolic link.
pub(crate) fn absolute(current_dir: &Path, path: &str) -> PathBuf {
    current_dir
        .join(path)
        .components()
        .filter(|part| !matches!(part, Component::CurDir))
        .collect()
}

pub(crate) fn absolute_url(current_dir: &Path, url: &str) -> String {
    match url.strip_prefix("file://") {
        Some(path) => format!("file://{}", absolute(current_dir, path).to_string_lossy()),
        None => url.to_owned(),
    }
}
