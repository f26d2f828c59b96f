//! Reads YAML into a tree that knows its lines. Every scalar stays text, so `no` and `010` are what they seem.

use std::cell::Cell;
use std::collections::{BTreeMap, HashMap};
use std::rc::Rc;

use saphyr_parser::{BufferedInput, Event, Parser, ScalarStyle, Span};

const MAX_DEPTH: usize = 16;
/// The size of the tree if each alias were a copy.
const MAX_BYTES: usize = 128 << 20;
const NODE_BYTES: usize = 64;
const MAX_TEXT_BYTES: usize = 1 << 20;
/// The parser keeps all tokens of a list or a map in brackets until it knows that this is no key.
/// Each of these characters can start up to three tokens.
const INDICATORS: &str = "[]{},:?&*!\"'";
/// The parser gets at most this many of them between two events.
const MAX_PENDING_INDICATORS: usize = 1 << 18;

/// What is wrong with a line. Lines count from 1.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Mistake {
    pub(super) line: usize,
    pub(super) why: String,
}

pub(super) type Result<T> = std::result::Result<T, Mistake>;

/// Entries, sorted by their keys. A `BTreeMap` would need 500 bytes even for one.
pub(super) struct Map(Vec<(String, Node)>);

impl Map {
    pub(super) fn get(&self, key: &str) -> Option<&Node> {
        let found = self.0.binary_search_by(|entry| entry.0.as_str().cmp(key));
        Some(&self.0[found.ok()?].1)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&String, &Node)> {
        self.0.iter().map(|(key, node)| (key, node))
    }
}

#[derive(Clone)]
pub(super) struct Node {
    /// In a map, the line of its key.
    pub(super) line: usize,
    value: Rc<Value>,
}

enum Value {
    Null,
    /// The key `<<`, whose maps provide defaults.
    Merge,
    Text(String),
    List(Vec<Node>),
    Map(Map),
}

pub(super) fn parse(text: &str) -> Result<Node> {
    // The parser would take this for the end of the file.
    if let Some(at) = text.lines().position(|line| line.contains('\0')) {
        return Err(Mistake {
            line: at + 1,
            why: "this line has a NUL character".to_owned(),
        });
    }
    let pending = Cell::new(0);
    let input = with_document_start(text).take_while(|character| {
        pending.set(pending.get() + usize::from(INDICATORS.contains(*character)));
        pending.get() <= MAX_PENDING_INDICATORS
    });
    let mut reader = Reader {
        parser: Parser::new_from_iter(input),
        pending: &pending,
        anchors: HashMap::new(),
        bytes: 0,
        has_replaced: text.contains(char::REPLACEMENT_CHARACTER),
    };
    let mut root = None;
    while let Some(node) = reader.next(0)? {
        if !node.is_null() && root.replace(node.clone()).is_some() {
            return Err(node.wrong("a second document starts here: join them into one"));
        }
    }
    root.ok_or_else(|| Mistake {
        line: 1,
        why: "the file is empty".to_owned(),
    })
}

/// Puts `---` before a document in brackets, such as JSON. The parser then knows that the document
/// is no key, and need not read it whole before the first event.
fn with_document_start(text: &str) -> impl Iterator<Item = char> {
    let is_empty = |line: &&str| line.trim().is_empty() || line.trim_start().starts_with('#');
    let head = text.split_inclusive('\n').take_while(is_empty);
    let (head, rest) = text.split_at(head.map(str::len).sum());
    let has_brackets = rest.trim_start().starts_with(['{', '[']);
    let start = if has_brackets { "--- " } else { "" };
    head.chars().chain(start.chars()).chain(rest.chars())
}

impl Node {
    pub(super) fn wrong(&self, why: impl Into<String>) -> Mistake {
        Mistake {
            line: self.line,
            why: why.into(),
        }
    }

    pub(super) fn is_null(&self) -> bool {
        matches!(*self.value, Value::Null)
    }

    pub(super) fn text(&self) -> Result<&str> {
        match &*self.value {
            Value::Text(text) => Ok(text),
            Value::Null => Err(self.wrong("the value is missing")),
            _ => Err(self.wrong("expected a single value")),
        }
    }

    /// Anything else is a list with one item.
    pub(super) fn items(&self) -> &[Self] {
        match &*self.value {
            Value::List(items) => items,
            _ => std::slice::from_ref(self),
        }
    }

    pub(super) fn map(&self) -> Result<&Map> {
        match &*self.value {
            Value::Map(map) => Ok(map),
            Value::Null => Ok(const { &Map(Vec::new()) }),
            _ => Err(self.wrong("expected entries of the form 'name: value', without dashes")),
        }
    }

    /// Returns a map that has only known keys.
    pub(super) fn fields(&self, known: &[&str]) -> Result<&Map> {
        let is_known = |key: &str| known.contains(&key) || key.starts_with("x-");
        match self.map()?.iter().find(|field| !is_known(field.0)) {
            Some((key, node)) => Err(node.wrong(format!(
                "{key} is unknown here: expected one of {}",
                known.join(", ")
            ))),
            None => self.map(),
        }
    }
}

struct Reader<'a, I: Iterator<Item = char>> {
    parser: Parser<'a, BufferedInput<I>>,
    /// The indicators that the parser has read since its last event.
    pending: &'a Cell<usize>,
    /// Each with its bytes.
    anchors: HashMap<usize, (Rc<Value>, usize)>,
    bytes: usize,
    /// Whether the text has U+FFFD, which stands for invalid bytes. Otherwise a value has it from an escape.
    has_replaced: bool,
}

impl<'a, I: Iterator<Item = char>> Reader<'a, I> {
    /// Returns `None` at the end of a list, a map or the text.
    fn next(&mut self, depth: usize) -> Result<Option<Node>> {
        let Some((event, span)) = self.event()? else {
            return Ok(None);
        };
        let line = span.start.line();
        let before = self.bytes;
        let wrong = |why: &str| Mistake {
            line,
            why: why.to_owned(),
        };
        self.bytes += NODE_BYTES;
        if depth > MAX_DEPTH || self.bytes > MAX_BYTES {
            return Err(wrong(
                "the file has more than 16 levels, or needs more than 128 MiB with its aliases",
            ));
        }
        let (value, anchor) = match event {
            Event::Scalar(.., Some(_))
            | Event::SequenceStart(_, Some(_))
            | Event::MappingStart(_, Some(_)) => {
                return Err(wrong(
                    "tags are not supported: a text that starts with ! needs quotes",
                ));
            }
            Event::Scalar(text, ScalarStyle::Plain, anchor, _)
                if matches!(&*text, "" | "~" | "null") =>
            {
                (Value::Null, anchor)
            }
            Event::Scalar(text, ScalarStyle::Plain, anchor, _) if text == "<<" => {
                (Value::Merge, anchor)
            }
            Event::Scalar(text, ..)
                if self.has_replaced && text.contains(char::REPLACEMENT_CHARACTER) =>
            {
                return Err(wrong(
                    "the name or value that starts here is not UTF-8: save the file as UTF-8",
                ));
            }
            Event::Scalar(text, ..) if text.len() > MAX_TEXT_BYTES => {
                return Err(wrong("a value of more than 1 MiB starts here"));
            }
            Event::Scalar(text, _, anchor, _) => {
                self.bytes += text.len();
                // The parser's string has spare capacity.
                (Value::Text(String::from(&*text)), anchor)
            }
            Event::SequenceStart(anchor, _) => {
                let items = std::iter::from_fn(|| self.next(depth + 1).transpose());
                let mut items: Vec<_> = items.collect::<Result<_>>()?;
                items.shrink_to_fit();
                (Value::List(items), anchor)
            }
            Event::MappingStart(anchor, _) => (Value::Map(self.map(depth + 1)?), anchor),
            Event::Alias(anchor) => {
                let (value, bytes) = self
                    .anchors
                    .get(&anchor)
                    .cloned()
                    .ok_or_else(|| wrong("this alias refers to itself"))?;
                self.bytes += bytes;
                return Ok(Some(Node { line, value }));
            }
            _ => return Ok(None),
        };
        let value = Rc::new(value);
        self.anchors
            .insert(anchor, (Rc::clone(&value), self.bytes - before));
        // This reader and the parser each have an entry for an anchor. Zero stands for none.
        self.bytes += usize::from(anchor != 0) * 2 * NODE_BYTES;
        Ok(Some(Node { line, value }))
    }

    fn event(&mut self) -> Result<Option<(Event<'a>, Span)>> {
        let is_frame = |event: &Event<'_>| {
            matches!(
                event,
                Event::StreamStart | Event::DocumentStart(_) | Event::DocumentEnd
            )
        };
        let found = self
            .parser
            .find(|parsed| !parsed.as_ref().is_ok_and(|event| is_frame(&event.0)))
            .transpose();
        if self.pending.replace(0) > MAX_PENDING_INDICATORS {
            let line = match &found {
                Ok(event) => event.as_ref().map_or(1, |event| event.1.start.line()),
                Err(error) => error.marker().line(),
            };
            let why = "an entry near this line is too large".to_owned();
            return Err(Mistake { line, why });
        }
        found.map_err(|error| {
            let hint = if error.info().contains("alias") {
                "; a * needs quotes"
            } else {
                ""
            };
            Mistake {
                line: error.marker().line(),
                why: format!("this is not valid YAML: {}{hint}", error.info()),
            }
        })
    }

    fn map(&mut self, depth: usize) -> Result<Map> {
        let mut map = BTreeMap::new();
        let mut merged = Vec::new();
        while let Some(key) = self.next(depth)?
            && let Some(Node { value, .. }) = self.next(depth)?
        {
            if matches!(*key.value, Value::Merge) {
                merged.push(Node {
                    line: key.line,
                    value,
                });
                continue;
            }
            let name = key.text()?;
            if let Some(first) = map.insert(
                name.to_owned(),
                Node {
                    line: key.line,
                    value,
                },
            ) {
                return Err(key.wrong(format!("{name} is already in line {}", first.line)));
            }
        }
        for shared in merged.iter().flat_map(Node::items) {
            for (name, node) in shared.map()?.iter() {
                map.entry(name.clone()).or_insert_with(|| node.clone());
            }
        }
        Ok(Map(Vec::from_iter(map)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_document_in_brackets_is_read_in_steps() {
        let list = format!("[{}1]", "1,".repeat(MAX_PENDING_INDICATORS));
        let root = parse(&format!("# comment\n\n {{\n\"a\": {list}\n}}")).unwrap();
        let node = root.map().unwrap().get("a").unwrap();
        assert_eq!(node.line, 4);
        assert_eq!(node.items().len(), MAX_PENDING_INDICATORS + 1);
        let mistake = parse(&format!("- {list}")).err().unwrap();
        assert!(mistake.why.contains("too large"), "{mistake:?}");
    }
}
