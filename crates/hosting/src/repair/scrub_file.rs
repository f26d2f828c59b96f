//! The file `scrub-checkpoint`, from which the scrub and the repairs of objects resume after a restart.
//!
//! Each line is `pass <topic id> <partition> <began> <last full pass> <next offset>`, with -1 for
//! none, or `damaged <topic id> <partition> <key>`. A lost or damaged line only causes another check.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::path::Path;

use strandline_env::files::{Draft, Readers};
use strandline_partition::repair::Pass;
use strandline_partition::work::Key;

const NAME: &str = "scrub-checkpoint";

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Saved {
    pub(super) passes: BTreeMap<Key, Pass>,
    pub(super) damaged: Vec<(Key, String)>,
}

impl Saved {
    /// Blocks.
    pub(super) fn read(dir: &Path) -> Self {
        let bytes = std::fs::read(dir.join(NAME)).unwrap_or_default();
        let mut saved = Self::default();
        for line in String::from_utf8_lossy(&bytes).lines() {
            saved.add(&line.split(' ').collect::<Vec<_>>());
        }
        saved
    }

    fn add(&mut self, words: &[&str]) -> Option<()> {
        let key = (words.get(1)?.parse().ok()?, words.get(2)?.parse().ok()?);
        let number = |text: &str| text.parse().ok().filter(|number| *number >= 0);
        match words {
            ["pass", _, _, began, full, next] => {
                let pass = Pass {
                    began_ms: number(began)?,
                    full_ms: number(full),
                    next: number(next),
                };
                self.passes.insert(key, pass);
            }
            ["damaged", _, _, object] => self.damaged.push((key, (*object).to_owned())),
            _ => {}
        }
        Some(())
    }

    /// Blocks.
    pub(super) fn write(&self, dir: &Path) -> std::io::Result<()> {
        let mut text = String::new();
        for (
            (id, index),
            Pass {
                began_ms,
                full_ms,
                next,
            },
        ) in &self.passes
        {
            let full_ms = full_ms.unwrap_or(-1);
            let next = next.unwrap_or(-1);
            let _ = writeln!(text, "pass {id} {index} {began_ms} {full_ms} {next}");
        }
        for ((id, index), object) in &self.damaged {
            let _ = writeln!(text, "damaged {id} {index} {object}");
        }
        let draft = dir.join(NAME).with_extension("tmp");
        let draft = Draft::write(draft, text.as_bytes(), Readers::All)?;
        draft.rename_to(&dir.join(NAME)).map(drop)
    }
}
