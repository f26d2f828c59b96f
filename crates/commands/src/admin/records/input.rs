//! Reads and parses the input of `produce` on its own thread.

use std::io::{self, BufRead, BufReader, Read};

use bytes::Bytes;
use strandline_env::Clock;
use strandline_env::text::{Encoding, TextReader, UTF8_MARK};
use strandline_node::text::json_line;
use strandline_records::Record;
use tokio::sync::mpsc;

use crate::exit::print_error;

/// The most that one read adds to a chunk. A pipe holds as much.
const READ_BYTES: usize = 64 << 10;
/// A longer line could exceed the default of `socket.request.max.bytes`.
const MAX_LINE_BYTES: usize = 64 << 20;
/// The chunks that are read ahead.
pub(super) const CHUNKS: usize = 16;

pub(super) enum Format {
    Values,
    /// A key, this separator and a value. The separator is not empty.
    Keyed(String),
    Json,
}

pub(super) struct Line {
    /// Counts from 1.
    pub(super) number: u64,
    /// The record and its partition, or why the line is invalid. Such a line is the last one.
    pub(super) parsed: Result<(Record, Option<i32>), String>,
}

/// Returns chunks of lines. The thread may wait for input forever, so it ends with the process.
pub(super) fn start(
    mut source: Box<dyn Read + Send>,
    format: Format,
    is_text: bool,
    clock: Clock,
) -> io::Result<mpsc::Receiver<Vec<Line>>> {
    let is_text = is_text || matches!(format, Format::Json);
    if is_text {
        source = Box::new(TextReader::new(source));
    }
    let mut warned = Vec::new();
    let (sender, receiver) = mpsc::channel(CHUNKS);
    std::thread::Builder::new()
        .name("input".to_owned())
        .spawn(move || {
            let mut reader = BufReader::with_capacity(READ_BYTES, source);
            let mut chunk = Vec::new();
            for number in 1.. {
                match read_line(&mut reader).transpose() {
                    None => return,
                    Some(Ok(text))
                        if matches!(format, Format::Json) && text.trim_ascii().is_empty() => {}
                    Some(text) => {
let found = text.iter().filter(|_| !is_text).flat_map(|line| oddities(line, number == 1));
for oddity in found {
if !warned.contains(&oddity) {
warned.push(oddity);
print_error(&format!("line {number} {oddity}, and the records get its exact bytes; --text converts the input"));
}}
let parsed = text.map(|line| if is_text && line.starts_with(UTF8_MARK) { line.slice(UTF8_MARK.len()..) } else { line });
let parsed = parsed.and_then(|text| format.parse(text, clock.now_ms()));
                        chunk.push(Line { number, parsed });
                    }
                }
                let has_failed = chunk.last().is_some_and(|line| line.parsed.is_err());
                // Complete lines must not wait for a read that may block.
                let must_send = has_failed || !reader.buffer().contains(&b'\n');
                if must_send
                    && (sender.blocking_send(std::mem::take(&mut chunk)).is_err() || has_failed)
                {
                    return;
                }
            }
        })?;
    Ok(receiver)
}

/// Returns what an editor has probably added. Joined files have a byte order mark in later lines too.
fn oddities(line: &[u8], is_first: bool) -> impl Iterator<Item = &'static str> {
    let encoding = match Encoding::detect(line) {
        (Encoding::Utf8, 1..) => Some("starts with a byte order mark"),
        (Encoding::Utf16Le | Encoding::Utf16Be, _) if is_first => Some("looks like UTF-16"),
        (Encoding::Utf32, _) if is_first => Some("has the byte order mark of UTF-32"),
        _ => None,
    };
    encoding.into_iter().chain(
        line.ends_with(b"\r")
            .then_some("ends with a carriage return (CRLF)"),
    )
}

fn read_line(reader: &mut dyn BufRead) -> Result<Option<Bytes>, String> {
    let mut text = Vec::new();
    let read = reader
        .take(MAX_LINE_BYTES as u64 + 1)
        .read_until(b'\n', &mut text);
    let length = read.map_err(|error| format!("cannot read it: {error}"))?;
    text.pop_if(|byte| *byte == b'\n');
    if text.len() > MAX_LINE_BYTES {
        return Err(format!("it is longer than {} MiB", MAX_LINE_BYTES >> 20));
    }
    Ok((length > 0).then(|| text.into()))
}

impl Format {
    pub(super) fn new(is_json: bool, key_separator: Option<&str>) -> Self {
        match key_separator {
            Some(separator) => Self::Keyed(separator.to_owned()),
            None if is_json => Self::Json,
            None => Self::Values,
        }
    }

    fn parse(&self, text: Bytes, now_ms: i64) -> Result<(Record, Option<i32>), String> {
        let (key, value) = match self {
            Self::Json => return json_line::parse(&text, now_ms),
            Self::Values => (None, text),
            Self::Keyed(separator) => {
                let at = text
                    .windows(separator.len())
                    .position(|window| window == separator.as_bytes());
                let at = at.ok_or_else(|| format!("it lacks the key separator {separator:?}"))?;
                (Some(text.slice(..at)), text.slice(at + separator.len()..))
            }
        };
        let record = Record {
            offset: 0,
            timestamp: now_ms,
            key,
            value: Some(value),
            headers: Vec::new(),
        };
        Ok((record, None))
    }
}
