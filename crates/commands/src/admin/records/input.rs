//! Reads and parses the input of `produce` on its own thread.

use std::fs::File;
use std::io::{self, BufReader, PipeReader, PipeWriter, Read};

use bytes::{Buf, Bytes, BytesMut};
use memchr::{memchr, memrchr};
use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::retry_on_intr;
use strandline_env::Clock;
use strandline_env::text::{Stream, UTF8_MARK};
use strandline_records::Record;
use strandline_text::json_line::{self, Parsed};
use tokio::sync::mpsc;

use crate::exit::print_error;

/// The most that one read adds to a chunk. A pipe holds as much.
const READ_BYTES: usize = 64 << 10;
/// Short reads share a buffer while it has this much room.
const MIN_READ_BYTES: usize = 4 << 10;
/// A longer line could exceed the default of `socket.request.max.bytes`.
const MAX_LINE_BYTES: usize = 64 << 20;
/// The chunks that are read ahead.
pub(super) const CHUNKS: usize = 16;

/// How to read the lines.
pub(super) struct Format {
    pub(super) layout: Layout,
    /// Whether to convert the encoding and the line ends.
    pub(super) is_text: bool,
    /// Whether an empty key or value is null.
    pub(super) is_empty_null: bool,
}

pub(super) enum Layout {
    Values,
    /// A key, this separator and a value. The separator is not empty.
    Keyed(String),
    Json,
}

pub(super) struct Line {
    /// Counts from 1.
    pub(super) number: u64,
    /// The record, or why the line is invalid. Such a line is the last one.
    pub(super) parsed: Result<Parsed, String>,
    /// Whether the input has ended before a line break.
    pub(super) is_unterminated: bool,
}

/// An input that another thread can end, also while a read waits.
pub(super) struct Source {
    file: File,
    stop: PipeReader,
}

/// Dropping this ends the [`Source`]. The complete lines that it has already read are still delivered.
pub(super) struct KeepReading {
    _pipe: PipeWriter,
}

/// Marks the error of a read from a [`Source`] that was ended.
#[derive(Debug, thiserror::Error)]
#[error("the reading was stopped")]
struct Stopped;

/// A line's bytes, without the line break.
struct RawLine {
    text: Bytes,
    is_unterminated: bool,
}

/// Reads into a buffer that the records then share, so that no line is copied.
struct LineReader {
    source: Box<dyn Read>,
    /// The start of the next line, and then the room for a read.
    buffer: BytesMut,
    /// The length of that start.
    filled: usize,
}

struct Parser {
    format: Format,
    clock: Clock,
    /// Whether the lines are converted from UTF-16.
    is_utf16: bool,
    warned: Vec<&'static str>,
}

/// Returns chunks of lines. The thread may wait for input forever, so it ends with the process.
pub(super) fn start(
    source: Source,
    format: Format,
    clock: Clock,
) -> io::Result<mpsc::Receiver<Vec<Line>>> {
    let mut parser = Parser {
        format,
        clock,
        is_utf16: false,
        warned: Vec::new(),
    };
    let (sender, receiver) = mpsc::channel(CHUNKS);
    std::thread::Builder::new()
        .name("input".to_owned())
        .spawn(move || parser.run(source, &sender))?;
    Ok(receiver)
}

impl Source {
    pub(super) fn new(file: File) -> io::Result<(Self, KeepReading)> {
        let (stop, pipe) = io::pipe()?;
        Ok((Self { file, stop }, KeepReading { _pipe: pipe }))
    }
}

impl Read for Source {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut both = [
            PollFd::new(&self.stop, PollFlags::IN),
            PollFd::new(&self.file, PollFlags::IN),
        ];
        retry_on_intr(|| poll(&mut both, None))?;
        if !both[0].revents().is_empty() {
            // An end of file would make a record of an incomplete line.
            return Err(io::Error::other(Stopped));
        }
        self.file.read(buffer)
    }
}

impl Parser {
    fn run(&mut self, source: Source, sender: &mpsc::Sender<Vec<Line>>) {
        if !self.format.is_text {
            return self.send_lines(Box::new(source), sender);
        }
        match Stream::open(BufReader::with_capacity(READ_BYTES, source)) {
            Ok(stream) => {
                self.is_utf16 = stream.is_utf16;
                self.send_lines(stream.reader, sender);
            }
            Err(error) => send_failure(1, &error, sender),
        }
    }

    fn send_lines(&mut self, source: Box<dyn Read>, sender: &mpsc::Sender<Vec<Line>>) {
        let mut reader = LineReader {
            source,
            buffer: BytesMut::new(),
            filled: 0,
        };
        let mut number = 0;
        loop {
            let chunk = match reader.read_lines() {
                Ok(lines) if lines.is_empty() => return,
                Ok(lines) => self.parse_lines(&lines, &mut number),
                Err(error) => return send_failure(number + 1, &error, sender),
            };
            let is_last = chunk.last().is_some_and(|line| line.parsed.is_err());
            if sender.blocking_send(chunk).is_err() || is_last {
                return;
            }
        }
    }

    /// Parses up to the first invalid line. `number` counts the lines so far.
    fn parse_lines(&mut self, lines: &Bytes, number: &mut u64) -> Vec<Line> {
        let mut chunk = Vec::new();
        let now_ms = self.clock.now_ms();
        let mut start = 0;
        while start < lines.len() {
            let length = memchr(b'\n', &lines[start..]);
            let end = length.map_or(lines.len(), |length| start + length);
            let is_unterminated = length.is_none();
            let raw = RawLine {
                text: lines.slice(start..end),
                is_unterminated,
            };
            start = end + 1;
            *number += 1;
            let Some(parsed) = self.parse(*number, raw, now_ms).transpose() else {
                continue;
            };
            let has_failed = parsed.is_err();
            chunk.push(Line {
                number: *number,
                parsed,
                is_unterminated,
            });
            if has_failed {
                break;
            }
        }
        chunk
    }

    /// Returns `None` for a line that has no record.
    fn parse(&mut self, number: u64, raw: RawLine, now_ms: i64) -> Result<Option<Parsed>, String> {
        if raw.text.len() > MAX_LINE_BYTES {
            return Err(format!("it is longer than {} MiB", MAX_LINE_BYTES >> 20));
        }
        let text = if self.format.is_text {
            self.check_encoding(&raw.text)?;
            raw.into_plain_text()
        } else {
            for oddity in oddities(&raw.text, number == 1) {
                let effect = "the records get its exact bytes; --text converts CRLF, and text with a byte order mark";
                self.warn_once(number, oddity, effect);
            }
            raw.text
        };
        let parsed = self.format.parse(text, now_ms)?;
        if parsed.as_ref().is_some_and(|line| line.has_unchecked_data) {
            let oddity = "has key_data or value_data without a checksum";
            let effect = "such lines store key and value even if that data was edited";
            self.warn_once(number, oddity, effect);
        }
        Ok(parsed)
    }

    /// Fails if the conversion has not given the user's text.
    fn check_encoding(&self, line: &[u8]) -> Result<(), &'static str> {
        if line.contains(&0) {
            return Err(
                "it has NUL, like UTF-32 or UTF-16 without a byte order mark: save the input as UTF-8",
            );
        }
        let is_replaced = |text: &str| text.contains(char::REPLACEMENT_CHARACTER);
        if self.is_utf16 && str::from_utf8(line).is_ok_and(is_replaced) {
            return Err("it has an invalid character of UTF-16: save the input as UTF-8");
        }
        Ok(())
    }

    fn warn_once(&mut self, number: u64, oddity: &'static str, effect: &str) {
        if !self.warned.contains(&oddity) {
            self.warned.push(oddity);
            print_error(&format!("line {number} {oddity}, and {effect}"));
        }
    }
}

impl RawLine {
    /// Removes the CR of CRLF, and a byte order mark. Joined files have one in later lines too.
    fn into_plain_text(mut self) -> Bytes {
        if self.text.starts_with(UTF8_MARK) {
            self.text.advance(UTF8_MARK.len());
        }
        if self.text.ends_with(b"\r") && !self.is_unterminated {
            self.text.truncate(self.text.len() - 1);
        }
        self.text
    }
}

/// Returns what an editor has probably added.
fn oddities(line: &[u8], is_first: bool) -> impl Iterator<Item = &'static str> {
    let all = [
        line.starts_with(UTF8_MARK)
            .then_some("starts with a byte order mark"),
        (is_first && is_wide(line)).then_some("looks like UTF-16 or UTF-32"),
        line.ends_with(b"\r")
            .then_some("ends with a carriage return (CRLF)"),
    ];
    all.into_iter().flatten()
}

/// Returns `true` if a first line deserves a message about UTF-16 or UTF-32. Binary records have NUL too.
fn is_wide(line: &[u8]) -> bool {
    matches!(
        line,
        [0xff, 0xfe, ..]
            | [0xfe, 0xff, ..]
            | [0, 0, 0xfe, 0xff, ..]
            | [b'\t'..=0xff, 0]
            | [b'\t'..=0xff, 0, b'\t'..=0xff, 0, ..]
            | [0, b'\t'..=0xff, 0]
            | [0, b'\t'..=0xff, 0, b'\t'..=0xff, ..]
    )
}

/// Reports a failed read as an invalid line. A stop is no failure.
fn send_failure(number: u64, error: &io::Error, sender: &mpsc::Sender<Vec<Line>>) {
    if error.get_ref().is_none_or(|cause| !cause.is::<Stopped>()) {
        let line = Line {
            number,
            parsed: Err(format!("cannot read it: {error}")),
            is_unterminated: false,
        };
        let _ = sender.blocking_send(vec![line]);
    }
}

impl LineReader {
    /// Returns the lines that the next reads complete, so that none waits for a read that may block.
    /// A line lacks its line break if it is too long, or the input's last. The result is empty at the end.
    fn read_lines(&mut self) -> io::Result<Bytes> {
        let end = loop {
            if self.buffer.len() - self.filled < MIN_READ_BYTES {
                self.buffer.resize(self.filled + READ_BYTES, 0);
            }
            let start = self.filled;
            match self.source.read(&mut self.buffer[start..]) {
                Ok(0) => break start,
                Ok(bytes) => self.filled += bytes,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
            match memrchr(b'\n', &self.buffer[start..self.filled]) {
                Some(last) => break start + last + 1,
                None if self.filled > MAX_LINE_BYTES => break self.filled,
                None => {}
            }
        };
        self.filled -= end;
        Ok(self.buffer.split_to(end).freeze())
    }
}

impl Layout {
    pub(super) fn new(is_json: bool, key_separator: Option<&str>) -> Self {
        match key_separator {
            Some(separator) => Self::Keyed(separator.to_owned()),
            None if is_json => Self::Json,
            None => Self::Values,
        }
    }
}

impl Format {
    /// Returns `None` for a blank line that cannot be a record.
    fn parse(&self, text: Bytes, now_ms: i64) -> Result<Option<Parsed>, String> {
        let is_blank = text.trim_ascii().is_empty();
        let (key, value) = match &self.layout {
            Layout::Json if is_blank => return Ok(None),
            Layout::Json => return json_line::parse(&text, now_ms).map(Some),
            Layout::Values => (None, text),
            Layout::Keyed(separator) => {
                let mut windows = text.windows(separator.len());
                match windows.position(|window| window == separator.as_bytes()) {
                    Some(at) => (Some(text.slice(..at)), text.slice(at + separator.len()..)),
                    None if is_blank => return Ok(None),
                    None => return Err(format!("it lacks the key separator {separator:?}")),
                }
            }
        };
        let is_kept = |part: &Bytes| !(self.is_empty_null && part.is_empty());
        let record = Record {
            offset: 0,
            timestamp: now_ms,
            key: key.filter(is_kept),
            value: Some(value).filter(is_kept),
            headers: Vec::new(),
        };
        Ok(Some(Parsed {
            record,
            partition: None,
            has_unchecked_data: false,
        }))
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::os::fd::OwnedFd;

    use super::*;

    fn keyed(is_empty_null: bool) -> Format {
        Format {
            layout: Layout::Keyed(":".to_owned()),
            is_text: true,
            is_empty_null,
        }
    }

    #[test]
    fn a_blank_line_without_the_separator_is_no_record_and_no_error() {
        for blank in ["", " ", "\r"] {
            assert!(keyed(false).parse(blank.into(), 0).unwrap().is_none());
        }
        assert!(keyed(false).parse("a".into(), 0).is_err());
    }

    #[test]
    fn empty_keys_and_values_are_null_only_on_request() {
        for (line, is_empty_null, key, value) in [
            ("a:", false, Some("a"), Some("")),
            ("a:", true, Some("a"), None),
            (":b", true, None, Some("b")),
            ("a: ", true, Some("a"), Some(" ")),
        ] {
            let parsed = keyed(is_empty_null).parse(line.into(), 0);
            let record = parsed.unwrap().unwrap().record;
            assert_eq!(record.key, key.map(Bytes::from), "{line}");
            assert_eq!(record.value, value.map(Bytes::from), "{line}");
        }
    }

    /// Returns the values that `--text` reads, or the number of the invalid line.
    fn values(input: &[u8]) -> Result<Vec<Bytes>, u64> {
        let (reader, mut writer) = io::pipe().unwrap();
        writer.write_all(input).unwrap();
        drop(writer);
        let (source, _keep_reading) = Source::new(OwnedFd::from(reader).into()).unwrap();
        let format = Format {
            layout: Layout::Values,
            ..keyed(false)
        };
        let mut chunks = start(source, format, Clock::system()).unwrap();
        let lines = std::iter::from_fn(|| chunks.blocking_recv()).flatten();
        let value = |line: Line| Ok(line.parsed.map_err(|_| line.number)?.record.value.unwrap());
        lines.map(value).collect()
    }

    #[test]
    fn text_loses_only_its_marks_and_the_returns_of_crlf() {
        let read = values(b"\xef\xbb\xbf\xfc\r\n\xef\xbb\xbf\xef\xbf\xbd\r\r\nb\r");
        assert_eq!(read.unwrap(), [&b"\xfc"[..], b"\xef\xbf\xbd\r", b"b\r"]);
        assert_eq!(values(b"\xff\xfe\xfc\0\r\0\n\0b\0").unwrap(), ["ü", "b"]);
    }

    #[test]
    fn text_that_would_be_misread_is_no_record() {
        for (input, number) in [
            (&b"\xff\xfea\0\n\0\0\xd8\n\0"[..], 2),
            (b"\xff\xfea\0\n\0b", 2),
            (b"a\0\n\0", 1),
            (b"\n\0a\0\n\0", 2),
            (b"\x1f\x04\x40\x04\n\0", 2),
            (b"\0a\0b\0\n", 1),
            (b"\xff\xfe\0\0a\0\0\0", 1),
            (b"\0\0\xfe\xff\0\0\0a", 1),
        ] {
            assert_eq!(values(input), Err(number), "{input:?}");
        }
    }

    #[test]
    fn a_stop_ends_a_waiting_read_and_delivers_no_incomplete_line() {
        let (reader, mut writer) = io::pipe().unwrap();
        writer.write_all(b"a:1\nb:2\nc:cut o").unwrap();
        let (source, keep_reading) = Source::new(OwnedFd::from(reader).into()).unwrap();
        let mut chunks = start(source, keyed(false), Clock::system()).unwrap();
        assert_eq!(chunks.blocking_recv().unwrap().len(), 2);
        drop(keep_reading);
        assert!(chunks.blocking_recv().is_none());
    }

    #[test]
    fn lines_are_whole_and_numbered_wherever_the_reads_end() {
        let lengths = [0, 1, READ_BYTES - 4, 0, 3 * READ_BYTES, MIN_READ_BYTES, 5];
        let texts = lengths.map(|length| Bytes::from_iter((b'a'..=b'z').cycle().take(length)));
        let input = texts.join(&b'\n');
        for cut in [1, 2, 3, READ_BYTES - 1, READ_BYTES + 1, input.len() - 5] {
            let [first, second] = [&input[..cut], &input[cut..]]
                .map(Vec::from)
                .map(io::Cursor::new);
            let lines = read_all(Read::chain(first, second));
            assert!(lines.iter().map(|line| line.number).eq(1..=7));
            for (line, text) in lines.into_iter().zip(&texts) {
                assert_eq!(line.is_unterminated, line.number == 7);
                assert!(line.parsed.unwrap().record.value.unwrap() == text, "{cut}");
            }
        }
    }

    #[test]
    fn an_endless_line_is_the_last_one() {
        let lines = read_all(Read::chain(&b"a\n"[..], io::repeat(b'b')));
        let [first, second] = &lines[..] else {
            panic!("{} lines", lines.len());
        };
        assert!(first.parsed.is_ok());
        assert_eq!(
            second.parsed.as_ref().err().unwrap(),
            "it is longer than 64 MiB"
        );
    }

    fn read_all(source: impl Read + 'static) -> Vec<Line> {
        let mut parser = Parser {
            format: Format {
                layout: Layout::Values,
                is_text: false,
                is_empty_null: false,
            },
            clock: Clock::system(),
            is_utf16: false,
            warned: Vec::new(),
        };
        let (sender, mut receiver) = mpsc::channel(CHUNKS);
        parser.send_lines(Box::new(source), &sender);
        std::iter::from_fn(|| receiver.try_recv().ok())
            .flatten()
            .collect()
    }
}
