//! Reads and parses the input of `produce` on its own thread.

use std::io::{self, BufRead, BufReader, Read};

use bytes::Bytes;
use strandline_env::Clock;
use strandline_node::text::json_line;
use strandline_records::Record;
use tokio::sync::mpsc;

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
    source: Box<dyn Read + Send>,
    format: Format,
    clock: Clock,
) -> io::Result<mpsc::Receiver<Vec<Line>>> {
    let (sender, receiver) = mpsc::channel(CHUNKS);
    std::thread::Builder::new()
        .name("input".to_owned())
        .spawn(move || {
            let (mut reader, mut chunk) =
                (BufReader::with_capacity(READ_BYTES, source), Vec::new());
            for number in 1.. {
                match read_line(&mut reader).transpose() {
                    None => return,
                    Some(Ok(text))
                        if matches!(format, Format::Json) && text.trim_ascii().is_empty() => {}
                    Some(text) => {
                        let parsed = text.and_then(|text| format.parse(text, clock.now_ms()));
                        chunk.push(Line { number, parsed });
                    }
                }
                let has_failed = chunk.last().is_some_and(|it| it.parsed.is_err());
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

fn read_line(reader: &mut dyn BufRead) -> Result<Option<Bytes>, String> {
    let mut text = Vec::new();
    let read = reader
        .take(MAX_LINE_BYTES as u64 + 1)
        .read_until(b'\n', &mut text);
    let length = read.map_err(|error| format!("cannot read it: {error}"))?;
    text.pop_if(|it| *it == b'\n');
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
                    .position(|it| it == separator.as_bytes());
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
