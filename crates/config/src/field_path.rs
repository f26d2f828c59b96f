//! The grammar of a field's path, such as `items[*].sku`, which conditions and `strandline.index` share.

use std::fmt;

/// The most names and indexes in the paths of one search or one index. Each step reads its part of a document again.
pub const MAX_STEPS: usize = 32;
/// These end a name without quotes.
const NAME_ENDS: &str = ".[]=!<>~:";

/// A field of a record's key or value.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FieldPath {
    /// Where the path starts.
    pub root: Root,
    /// Without one, the path means the whole key or value.
    pub steps: Vec<Step>,
}

/// The part of a record that has a field.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Root {
    /// Written as `key:`.
    Key,
    /// Written as `value:`.
    Value,
}

/// One name or index of a path.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Step {
    /// A field of an object.
    Field(String),
    /// One element of an array.
    Element(usize),
    /// Any element of an array.
    AnyElement,
}

/// A name or a value as the user wrote it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Word {
    /// Without the quotes.
    pub text: String,
    /// Whether it had quotes.
    pub is_quoted: bool,
}

/// The unread part of a text. An error continues a sentence whose subject is that text.
#[derive(Debug)]
pub struct Parser<'a> {
    rest: &'a str,
    /// What separates the items of a list, and so ends a name too.
    separators: &'static str,
}

impl FieldPath {
    /// Returns what it counts towards [`MAX_STEPS`].
    pub fn counted_steps(&self) -> usize {
        self.steps.len().max(1)
    }

    /// Returns `true` if this path finds every value that `other` finds.
    pub fn covers(&self, other: &Self) -> bool {
        self.root == other.root
            && self.steps.len() == other.steps.len()
            && self.steps.iter().zip(&other.steps).all(|(own, other)| {
                own == other || matches!((own, other), (Step::AnyElement, Step::Element(_)))
            })
    }
}

impl<'a> Parser<'a> {
    /// Starts at the beginning of `text`.
    pub fn new(text: &'a str, separators: &'static str) -> Self {
        Self {
            rest: text,
            separators,
        }
    }

    /// Returns `true` if only spaces are left.
    pub fn is_at_end(&self) -> bool {
        self.rest.trim().is_empty()
    }

    /// Reads `prefix`, if it comes next.
    pub fn skip(&mut self, prefix: &str) -> bool {
        let after = self.rest.trim_start().strip_prefix(prefix);
        after.map(|after| self.rest = after).is_some()
    }

    /// Reads a path that starts with `key:` or `value:`, if one comes next. It may have no steps.
    pub fn rooted_path(&mut self) -> Option<Result<FieldPath, String>> {
        let root = if self.skip("key:") {
            Root::Key
        } else {
            self.skip("value:").then_some(Root::Value)?
        };
        let next = self.rest.trim_start().chars().next();
        let is_whole =
            next.is_none_or(|next| "=!<>~".contains(next) || self.separators.contains(next));
        Some(match is_whole {
            true => Ok(FieldPath {
                root,
                steps: Vec::new(),
            }),
            false => self.path(root),
        })
    }

    /// Reads the steps of a path.
    pub fn path(&mut self, root: Root) -> Result<FieldPath, String> {
        let mut steps = Vec::new();
        // JSONPath and jq start a path like this.
        let _ = self.skip("$.") || self.skip(".");
        loop {
            if self.skip("[*]") || self.skip("[]") {
                steps.push(Step::AnyElement);
            } else if self.skip("[") {
                steps.push(self.subscript()?);
            } else if steps.is_empty() || self.skip(".") {
                steps.push(Step::Field(self.word(NAME_ENDS, "a field's name")?.text));
            } else {
                return Ok(FieldPath { root, steps });
            }
        }
    }

    fn subscript(&mut self) -> Result<Step, String> {
        let wrong = self.expected("an index or * and then ]");
        let subscript = self.word("]", "an index")?;
        let is_closed = self.skip("]");
        match subscript.text.parse() {
            _ if is_closed && subscript.is_quoted => Ok(Step::Field(subscript.text)),
            Ok(index) if is_closed => Ok(Step::Element(index)),
            _ => Err(wrong),
        }
    }

    /// Reads a quoted text, or one that ends at a space or at one of `ends`. `what` names it in an error.
    pub fn word(&mut self, ends: &str, what: &str) -> Result<Word, String> {
        let all = self.rest.trim_start();
        let unclosed = || self.expected("a text with a closing quote");
        let (text, length) = if all.starts_with('"') {
            let mut strings = serde_json::Deserializer::from_str(all).into_iter::<String>();
            let text = strings.next().and_then(Result::ok).ok_or_else(unclosed)?;
            (text, strings.byte_offset())
        } else if let Some(inner) = all.strip_prefix('\'') {
            let text = inner.split_once('\'').ok_or_else(unclosed)?.0;
            (text.to_owned(), text.len() + 2)
        } else {
            let is_end = |character: char| {
                character.is_whitespace()
                    || ends.contains(character)
                    || self.separators.contains(character)
            };
            let text = all.split(is_end).next().filter(|word| !word.is_empty());
            let text = text.ok_or_else(|| self.expected(what))?;
            (text.to_owned(), text.len())
        };
        self.rest = &all[length..];
        Ok(Word {
            text,
            is_quoted: all.starts_with(['"', '\'']),
        })
    }

    /// Returns the error that `what` must come next.
    pub fn expected(&self, what: &str) -> String {
        match self.rest.trim() {
            "" => format!("needs {what} at its end"),
            rest => format!("needs {what} at '{rest}'"),
        }
    }
}

/// Returns `true` if a name needs no quotes, wherever it stands.
pub(crate) fn is_plain(name: &str) -> bool {
    let is_plain = |character: char| character.is_alphanumeric() || "_-@".contains(character);
    !name.is_empty() && name.chars().all(is_plain)
}

/// Equal paths give equal texts. Runs store the text, and their hashes depend on it.
impl fmt::Display for FieldPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.root {
            Root::Key => "key:",
            Root::Value => "value:",
        })?;
        for (position, step) in self.steps.iter().enumerate() {
            match step {
                Step::Field(name) if !is_plain(name) => {
                    write!(f, "[{}]", serde_json::Value::from(name.as_str()))?;
                }
                Step::Field(name) if position == 0 => f.write_str(name)?,
                Step::Field(name) => write!(f, ".{name}")?,
                Step::Element(index) => write!(f, "[{index}]")?,
                Step::AnyElement => f.write_str("[*]")?,
            }
        }
        Ok(())
    }
}
