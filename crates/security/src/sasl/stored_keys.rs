//! The copy of a listener's key set on the disk, for a start during the provider's outage.
//!
//! The file's first line is the SHA-256 hash of the URL, a zero byte and the key set, in base64. The key
//! set follows. So one comparison finds damage and another URL, and the file does not show the URL.
//!
//! **Crash safety**: a rename replaces the file. **Consistency**: the caller must not run two saves at
//! once. All methods block on the disk.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strandline_config::Secret;
use strandline_env::files::{Draft, Readers, flush_parent};

use crate::sasl::jwks::TokenKeys;

/// The file of one listener.
#[derive(Debug, Clone)]
pub struct StoredKeys {
    path: PathBuf,
    url: Secret,
}

impl StoredKeys {
    /// `directory` must exist.
    pub fn new(directory: &Path, listener: &str, url: &str) -> Self {
        let name = listener.replace(['/', '\0'], "_");
        Self {
            path: directory.join(format!("oauth-{name}.keys")),
            url: url.to_owned().into(),
        }
    }

    /// Returns the file's path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns `None` if there is no file.
    ///
    /// # Errors
    /// Fails if the file is unreadable, damaged or for another URL.
    pub fn load(&self) -> io::Result<Option<TokenKeys>> {
        let contents = match fs::read(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => read?,
        };
        let text = String::from_utf8_lossy(&contents);
        let (_, key_set) = text.split_once('\n').unwrap_or_default();
        if self.contents_for(key_set) != contents {
            return Err(io::Error::other("it is damaged, or is from another URL"));
        }
        TokenKeys::parse(key_set)
            .map(Some)
            .map_err(io::Error::other)
    }

    /// Replaces the file, unless it already has this key set.
    ///
    /// # Errors
    /// After a failure, it tries to remove the file, because that may have a withdrawn key.
    pub fn save(&self, key_set: &str) -> io::Result<()> {
        let contents = self.contents_for(key_set);
        if fs::read(&self.path).is_ok_and(|stored| stored == contents) {
            return Ok(());
        }
        let draft = Draft::write(self.path.with_extension("new"), &contents, Readers::Owner);
        let replaced = draft.and_then(|draft| draft.flushed()?.rename_to(&self.path));
        if replaced.is_err() {
            // The caller reports the first error, and retries.
            let _ = fs::remove_file(&self.path);
        }
        replaced.and(flush_parent(&self.path))
    }

    fn contents_for(&self, key_set: &str) -> Vec<u8> {
        let hashed = format!("{}\0{key_set}", self.url.expose());
        let hash = STANDARD.encode(digest(&SHA256, hashed.as_bytes()));
        format!("{hash}\n{key_set}").into_bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY_SET: &str = r#"{"keys": [{"kty": "RSA", "n": "AQAB", "e": "AQAB"}]}"#;

    #[test]
    fn the_keys_return_only_for_their_url_and_from_an_intact_file() {
        let directory = tempfile::tempdir().unwrap();
        let stored = StoredKeys::new(directory.path(), "A", "https://u:hidden@one");
        assert!(stored.load().unwrap().is_none());
        stored.save(KEY_SET).unwrap();
        assert!(!stored.load().unwrap().unwrap().is_empty());
        let other = StoredKeys::new(directory.path(), "A", "https://two");
        assert!(other.load().is_err());

        let intact = fs::read(stored.path()).unwrap();
        assert!(!String::from_utf8_lossy(&intact).contains("hidden"));
        for at in 0..intact.len() {
            let mut flipped = intact.clone();
            flipped[at] ^= 1;
            for damaged in [&flipped, &intact[..at]] {
                fs::write(stored.path(), damaged).unwrap();
                assert!(stored.load().is_err(), "{at}");
            }
        }
        stored.save(KEY_SET).unwrap();
        assert_eq!(fs::read(stored.path()).unwrap(), intact);
    }

    /// The releases that write this file must be able to read each other's.
    #[test]
    fn the_format_is_stable() {
        let directory = tempfile::tempdir().unwrap();
        let contents = format!("akon6i86g98p2/VYEtEofCYx50P+GVjoAXuKv7GmpOU=\n{KEY_SET}");
        fs::write(directory.path().join("oauth-APPS.keys"), contents).unwrap();
        let stored = StoredKeys::new(directory.path(), "APPS", "https://one");
        assert!(stored.load().unwrap().is_some());
    }

    #[test]
    fn a_failed_save_removes_the_older_keys() {
        let directory = tempfile::tempdir().unwrap();
        let stored = StoredKeys::new(directory.path(), "A", "https://one");
        stored.save(KEY_SET).unwrap();
        fs::create_dir(stored.path().with_extension("new")).unwrap();
        assert!(stored.save(r#"{"keys": []}"#).is_err());
        assert!(stored.load().unwrap().is_none());
    }
}
