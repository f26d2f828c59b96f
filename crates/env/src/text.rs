//! Reads the text that users supply, however their editor or shell has saved it.
//!
//! A text is UTF-8, unless a byte order mark says that it is UTF-16. A whole text may have 64 MiB and no NUL.
//! Its result has no mark, and has LF in place of CRLF. An error names the line, but never repeats it.

use std::fs::File;
use std::io::{self, BufRead, ErrorKind, Read};
use std::path::Path;

use encoding_rs::{Encoding, UTF_8};
use encoding_rs_io::DecodeReaderBytesBuilder;

/// The byte order mark of UTF-8, which is the longest one.
pub const UTF8_MARK: &[u8] = b"\xef\xbb\xbf";
/// The limit of a whole text. It stops a wrong path from using up the memory.
const MAX_BYTES: usize = 64 << 20;

/// Reads a text in which every byte must be valid.
pub fn read(source: impl Read) -> io::Result<String> {
    decode(source, |_| false)
}

/// Like [`read`], for a file.
pub fn read_file(path: impl AsRef<Path>) -> io::Result<String> {
    read(File::open(path)?)
}

/// Like [`read_file`], but allows invalid bytes in a line that starts with `#` or `;`.
pub fn read_commented_file(path: impl AsRef<Path>) -> io::Result<String> {
    decode(File::open(path)?, |line| {
        line.trim_start().starts_with(['#', ';'])
    })
}

/// Like [`read`], but replaces invalid bytes with U+FFFD, for a syntax whose comments only its parser
/// can find. That parser must refuse the character in names and values.
pub fn read_lossy(source: impl Read) -> io::Result<String> {
    decode(source, |_| true)
}

/// A text of any length, without its byte order mark. Its line ends are unchanged.
#[expect(missing_debug_implementations, reason = "the reader has none")]
pub struct Stream<'a> {
    /// Converts UTF-16 to UTF-8, and passes on all other bytes. A complete line never waits for more input.
    pub reader: Box<dyn Read + 'a>,
    /// Whether the source is UTF-16, whose invalid characters become U+FFFD.
    pub is_utf16: bool,
}

impl<'a> Stream<'a> {
    /// Waits for the first bytes of `source`.
    pub fn open(mut source: impl BufRead + 'a) -> io::Result<Self> {
        // The decoder would wait for three bytes, also after a shorter line.
        let mut head = Vec::new();
        let mut start = source.by_ref().take(UTF8_MARK.len() as u64);
        start.read_until(b'\n', &mut head)?;
        let marked = Encoding::for_bom(&head).map(|(encoding, _)| encoding);
        let whole = io::Cursor::new(head).chain(source);
        let mut decoder = DecodeReaderBytesBuilder::new();
        decoder.utf8_passthru(true).strip_bom(true);
        Ok(Self {
            reader: match marked {
                Some(_) => Box::new(decoder.build(whole)),
                None => Box::new(whole),
            },
            is_utf16: marked.is_some_and(|encoding| encoding != UTF_8),
        })
    }
}

fn decode(source: impl Read, may_be_invalid: fn(&str) -> bool) -> io::Result<String> {
    let invalid = |why| Err(io::Error::new(ErrorKind::InvalidData, why));
    let mut bytes = Vec::new();
    if source.take(MAX_BYTES as u64 + 1).read_to_end(&mut bytes)? > MAX_BYTES {
        return invalid(format!("the text is larger than {} MiB", MAX_BYTES >> 20));
    }
    let (text, encoding, has_replaced) = UTF_8.decode(&bytes);
    for (number, line) in (1..).zip(text.lines()) {
        if line.contains('\0') {
            return invalid(format!(
                "line {number} has a NUL character, as in UTF-16 without a byte order mark: save the text as UTF-8"
            ));
        }
        if has_replaced && line.contains(char::REPLACEMENT_CHARACTER) && !may_be_invalid(line) {
            let name = encoding.name();
            return invalid(format!(
                "line {number} is not {name}: save the text as UTF-8"
            ));
        }
    }
    Ok(text.replace("\r\n", "\n"))
}

#[cfg(test)]
mod tests {
    use std::io::BufReader;

    use super::*;

    fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(unit).collect()
    }

    fn saved_forms(text: &str) -> [Vec<u8>; 4] {
        let marked = format!("\u{feff}{text}");
        [
            text.into(),
            utf16(&marked, u16::to_le_bytes),
            utf16(&marked, u16::to_be_bytes),
            marked.into(),
        ]
    }

    fn streamed(source: impl Read) -> Vec<u8> {
        let mut bytes = Vec::new();
        let mut stream = Stream::open(BufReader::new(source)).unwrap();
        stream.reader.read_to_end(&mut bytes).unwrap();
        bytes
    }

    #[test]
    fn every_form_gives_the_same_text() {
        for bytes in saved_forms("a\r\né😀\r上\u{fffd}\r\n\nb\r") {
            assert_eq!(read(&*bytes).unwrap(), "a\né😀\r上\u{fffd}\n\nb\r");
        }
    }

    #[test]
    fn every_form_gives_the_same_stream_wherever_a_read_ends() {
        for text in ["", "\n", "a\r\né😀\r上\r\n\nb\r"] {
            for bytes in saved_forms(text) {
                for (start, rest) in (0..=bytes.len()).map(|at| bytes.split_at(at)) {
                    assert_eq!(streamed(start.chain(rest)), text.as_bytes());
                }
            }
        }
    }

    #[test]
    fn a_stream_keeps_binary_data() {
        let binary = b"\xfc\0\xff\n";
        assert_eq!(streamed(&binary[..]), binary);
        assert_eq!(streamed(UTF8_MARK.chain(&binary[..])), binary);
    }

    #[test]
    fn a_short_line_does_not_wait_for_more() {
        struct Silent;

        impl Read for Silent {
            fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
                Err(ErrorKind::WouldBlock.into())
            }
        }

        for text in ["\n", "a\n", "ab\n", "abc\n"] {
            for bytes in saved_forms(text) {
                let stream = Stream::open(BufReader::new(bytes.chain(Silent))).unwrap();
                let mut line = String::new();
                BufReader::new(stream.reader).read_line(&mut line).unwrap();
                assert_eq!(line, text);
            }
        }
    }

    #[test]
    fn an_error_names_the_line_and_the_remedy() {
        for (bytes, cause) in [
            (&b"a\n#Z\xfc"[..], "line 2 is not UTF-8"),
            (b"\xff\xfea\0b", "line 1 is not UTF-16LE"),
            (b"\xfe\xff\0\n\xd8\0\0a", "line 2 is not UTF-16BE"),
            (b"a\0\n\0", "line 1 has a NUL"),
            (b"\xff\xfe\0\0a\0\0\0", "line 1 has a NUL"),
        ] {
            let message = read(bytes).unwrap_err().to_string();
            assert!(message.starts_with(cause), "{message}");
            assert!(message.ends_with("save the text as UTF-8"));
        }
    }

    #[test]
    fn a_lossy_read_replaces_invalid_bytes_but_refuses_nul() {
        assert_eq!(read_lossy(&b"\xef\xbb\xbfZ\xfc"[..]).unwrap(), "Z\u{fffd}");
        assert!(read_lossy(&b"#\0\n\0"[..]).is_err());
    }

    #[test]
    fn only_a_comment_may_have_invalid_bytes() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, b" # Z\xfc\n;\xfc\na").unwrap();
        assert!(read_commented_file(&file).unwrap().ends_with("\na"));
        std::fs::write(&file, b"# Z\xfc\na#\xfc").unwrap();
        let error = read_commented_file(&file).unwrap_err();
        assert!(error.to_string().starts_with("line 2"));
    }
}
