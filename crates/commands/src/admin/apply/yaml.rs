//! Reads YAML into a tree that knows its lines. Every scalar stays text, so `no` and `010` are what they seem.

use std::collections::{BTreeMap, HashMap};
use std::rc::Rc;

use saphyr_parser::{Event, Parser, ScalarStyle, Span, StrInput};

const MAX_DEPTH: usize = 16;
/// The size of the tree if each alias were a copy.
const MAX_BYTES: usize = 128 << 20;
const NODE_BYTES: usize = 64;

/// What is wrong with a line. Lines count from 1.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Mistake {
    pub(super) line: usize,
    pub(super) why: String,
}

pub(super) type Result<T> = std::result::Result<T, Mistake>;
pub(super) type Map = BTreeMap<String, Node>;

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
    let mut reader = Reader {
        parser: Parser::new_from_str(text),
        anchors: HashMap::new(),
        bytes: 0,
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
            Value::Null => Ok(const { &Map::new() }),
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

struct Reader<'a> {
    parser: Parser<'a, StrInput<'a>>,
    /// Each with its bytes.
    anchors: HashMap<usize, (Rc<Value>, usize)>,
    bytes: usize,
}

impl<'a> Reader<'a> {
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
            Event::Scalar(text, _, anchor, _) => {
                self.bytes += text.len();
                (Value::Text(text.into_owned()), anchor)
            }
            Event::SequenceStart(anchor, _) => {
                let items = std::iter::from_fn(|| self.next(depth + 1).transpose());
                (Value::List(items.collect::<Result<_>>()?), anchor)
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
        let mut map = Map::new();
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
            for (name, node) in shared.map()? {
                map.entry(name.clone()).or_insert_with(|| node.clone());
            }
        }
        Ok(map)
    }
}
