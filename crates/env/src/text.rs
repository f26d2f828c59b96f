//! Reads the text that users supply, however their editor or shell has saved it.
//!
//! The result has no byte order mark, has LF in place of CRLF, and is UTF-8 if the source is UTF-16.

use std::fs::File;
use std::io::{self, BufRead, BufReader, ErrorKind, Read};
use std::path::Path;

/// The byte order mark of UTF-8.
pub const UTF8_MARK: &[u8] = b"\xef\xbb\xbf";
/// The limit of a whole text. It stops a wrong path from using up the memory.
const MAX_BYTES: u64 = 64 << 20;
/// This many bytes decide the encoding.
const HEAD_BYTES: usize = 4;

/// Reads a file of at most 64 MiB.
pub fn read_file(path: impl AsRef<Path>) -> io::Result<String> {
    read(File::open(path)?)
}

/// Reads a text of at most 64 MiB. The error for invalid UTF-8 names the line.
pub fn read(source: impl Read) -> io::Result<String> {
    String::from_utf8(read_bytes(source)?).map_err(|error| {
        let valid = &error.as_bytes()[..error.utf8_error().valid_up_to()];
        let line = valid.split(|byte| *byte == b'\n').count();
        invalid(&format!("line {line} is not UTF-8: save the text as UTF-8"))
    })
}

/// Like [`read`], but a text that is not Unicode is Latin-1, as in Java's properties files.
pub fn read_or_latin1(source: impl Read) -> io::Result<String> {
    let text = String::from_utf8(read_bytes(source)?);
    Ok(text.unwrap_or_else(|error| error.as_bytes().iter().copied().map(char::from).collect()))
}

/// How a text is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Encoding {
    /// UTF-8, or any other bytes.
    Utf8,
    /// UTF-16, low byte first.
    Utf16Le,
    /// UTF-16, high byte first.
    Utf16Be,
    /// UTF-32, which the reader refuses.
    Utf32,
}

impl Encoding {
    /// Returns the encoding of a text that starts with `head`, and the length of its byte order mark.
    pub fn detect(head: &[u8]) -> (Self, usize) {
        match head {
            [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => (Self::Utf32, 4),
            [0xef, 0xbb, 0xbf, ..] => (Self::Utf8, 3),
            [0xff, 0xfe, ..] => (Self::Utf16Le, 2),
            [0xfe, 0xff, ..] => (Self::Utf16Be, 2),
            [b'\t'..=0xff, 0, b'\t'..=0xff, 0, ..] => (Self::Utf16Le, 0),
            [0, b'\t'..=0xff, 0, b'\t'..=0xff, ..] => (Self::Utf16Be, 0),
            _ => (Self::Utf8, 0),
        }
    }
}

/// Converts a stream of any length. A complete line never waits for more input.
#[derive(Debug)]
pub struct TextReader<R> {
    source: BufReader<R>,
    encoding: Option<Encoding>,
    /// The start of the head or of a character.
    undecoded: Vec<u8>,
    /// Whether a final CR waits for the next character.
    holds_return: bool,
    ready: io::Cursor<Vec<u8>>,
    /// The result after `ready`, if the text ends there.
    end: Option<Result<(), &'static str>>,
}

impl<R: Read> TextReader<R> {
    /// Does not read yet.
    pub fn new(source: R) -> Self {
        Self {
            source: BufReader::with_capacity(64 << 10, source),
            encoding: None,
            undecoded: Vec::new(),
            holds_return: false,
            ready: io::Cursor::default(),
            end: None,
        }
    }

    fn refill(&mut self) -> io::Result<()> {
        let length = self.source.fill_buf()?.len();
        self.undecoded.extend(self.source.buffer());
        self.source.consume(length);
        self.end = (length == 0).then_some(Ok(()));
        let head = &self.undecoded;
        let is_line =
            head.ends_with(b"\n") && str::from_utf8(head).is_ok_and(|text| !text.contains('\0'));
        if self.encoding.is_none() && (length == 0 || head.len() >= HEAD_BYTES || is_line) {
            let (encoding, mark) = Encoding::detect(head);
            self.undecoded.drain(..mark);
            self.encoding = Some(encoding);
        }
        let mut text = Vec::from_iter(self.holds_return.then_some(b'\r'));
        match self.encoding {
            None => {}
            Some(Encoding::Utf8) => text.append(&mut self.undecoded),
            Some(Encoding::Utf16Le) => self.decode_utf16(u16::from_le_bytes, &mut text),
            Some(Encoding::Utf16Be) => self.decode_utf16(u16::from_be_bytes, &mut text),
            Some(Encoding::Utf32) => self.end = Some(Err("the text is UTF-32: save it as UTF-8")),
        }
        self.holds_return = self.end.is_none() && text.pop_if(|byte| *byte == b'\r').is_some();
        if text.contains(&b'\r') {
            let kept = (0..text.len()).filter(|at| !text[*at..].starts_with(b"\r\n"));
            text = kept.map(|at| text[at]).collect();
        }
        self.ready = io::Cursor::new(text);
        Ok(())
    }

    fn decode_utf16(&mut self, unit: fn([u8; 2]) -> u16, text: &mut Vec<u8>) {
        let units = self.undecoded.as_chunks().0.iter().copied().map(unit);
        let mut used = 0;
        for character in char::decode_utf16(units).map_while(Result::ok) {
            text.extend(character.encode_utf8(&mut [0; 4]).as_bytes());
            used += 2 * character.len_utf16();
        }
        self.undecoded.drain(..used);
        // A character has at most four bytes.
        if self.undecoded.len() >= 4 || self.end.is_some() && !self.undecoded.is_empty() {
            self.end = Some(Err(
                "the text starts as UTF-16, but has an invalid or incomplete character",
            ));
        }
    }
}

impl<R: Read> Read for TextReader<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        while self.ready.fill_buf()?.is_empty() {
            match self.end {
                Some(end) => return end.map(|()| 0).map_err(invalid),
                None => self.refill()?,
            }
        }
        self.ready.read(out)
    }
}

fn read_bytes(source: impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    match TextReader::new(source)
        .take(MAX_BYTES + 1)
        .read_to_end(&mut bytes)? as u64
    {
        ..=MAX_BYTES => Ok(bytes),
        _ => Err(invalid(&format!(
            "the text is larger than {} MiB",
            MAX_BYTES >> 20
        ))),
    }
}

fn invalid(why: &str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, why)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_encoding_gives_the_same_text_wherever_a_read_ends() {
        for mark in ["", "\u{feff}"] {
            let text = format!("{mark}a\r\né😀\r上\r\n\nb\r");
            let wide = |unit: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(unit).collect();
            for bytes in [
                text.as_bytes().to_vec(),
                wide(u16::to_le_bytes),
                wide(u16::to_be_bytes),
            ] {
                for (start, rest) in (0..bytes.len()).map(|at| bytes.split_at(at)) {
                    assert_eq!(read(start.chain(rest)).unwrap(), "a\né😀\r上\n\nb\r");
                }
            }
        }
    }

    #[test]
    fn a_short_line_does_not_wait_for_more() {
        let mut reader = TextReader::new(b"a\n".chain(&b"later"[..]));
        assert_eq!(reader.read(&mut [0; 9]).unwrap(), 2);
    }

    #[test]
    fn an_error_names_the_encoding() {
        for (bytes, cause) in [
            (&b"a\nZ\xfc"[..], "line 2 is not UTF-8"),
            (b"\xff\xfea\0b", "UTF-16"),
            (b"\xff\xfe\0\xd8a\0b\0", "UTF-16"),
            (b"\xff\xfe\0\0a\0\0\0", "UTF-32"),
        ] {
            assert!(read(bytes).unwrap_err().to_string().contains(cause));
        }
        assert_eq!(read_or_latin1(&b"\xef\xbb\xbfZ\xfc"[..]).unwrap(), "Zü");
    }
}
