//! Writes the records of `consume` to standard output.

use std::io::{self, BufWriter, IsTerminal, Stdout, Write};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{FileType, fstat};
use strandline_client::Error;
use strandline_node::text::json_line;
use strandline_node::text::printable;
use strandline_records::Record;
use strandline_schemas::Texts;

use crate::admin::records::input::Format;

pub(super) struct Printer {
    out: BufWriter<Stdout>,
    format: Format,
    is_terminal: bool,
    pub(super) printed: u64,
    max_records: u64,
    failure: Option<io::Error>,
}

impl Printer {
    pub(super) fn new(format: Format, max_records: u64) -> Self {
        Self {
            out: BufWriter::with_capacity(64 << 10, io::stdout()),
            format,
            is_terminal: io::stdout().is_terminal(),
            printed: 0,
            max_records,
            failure: None,
        }
    }

    pub(super) fn wants_more(&self) -> bool {
        self.failure.is_none() && self.printed < self.max_records
    }

    /// Prints a record if more are wanted. [`Self::flush`] reports a failure.
    pub(super) fn print(&mut self, topic: &str, partition: i32, record: Record, texts: Texts) {
        if self.wants_more() {
            self.failure = self.write(topic, partition, record, texts).err();
            self.printed += 1;
        }
    }

    /// Returns whether more records are wanted. A closed pipe is a normal end.
    pub(super) fn flush(&mut self) -> Result<bool, Error> {
        match self.failure.take().map_or_else(|| self.out.flush(), Err) {
            Ok(()) => Ok(self.printed < self.max_records && !self.is_closed()),
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(false),
            Err(error) => Err(Error::Refused(format!("cannot write the records: {error}"))),
        }
    }

    /// Returns `true` if records may appear between the lines of standard error, also through a pipe.
    pub(super) fn shares_screen(&self) -> bool {
        let kind = fstat(self.out.get_ref()).map(|it| FileType::from_raw_mode(it.st_mode));
        io::stderr().is_terminal() && (self.is_terminal || kind == Ok(FileType::Fifo))
    }

    /// Notices the reader's exit even if there is nothing to write.
    fn is_closed(&self) -> bool {
        let mut out = [PollFd::new(self.out.get_ref(), PollFlags::empty())];
        poll(&mut out, Some(&Timespec::default())).is_ok_and(|events| events > 0)
    }

    fn write(
        &mut self,
        topic: &str,
        partition: i32,
        record: Record,
        texts: Texts,
    ) -> io::Result<()> {
        let field = |out: &mut BufWriter<_>, bytes: Option<&[u8]>| match bytes {
            Some(bytes) if self.is_terminal => out.write_all(printable::text(bytes).as_bytes()),
            _ => out.write_all(bytes.unwrap_or_default()),
        };
        let [key, value] = texts
            .each_ref()
            .map(|it| it.as_ref()?.as_ref().ok().map(String::as_bytes));
        match &self.format {
            Format::Json => self
                .out
                .write_all(json_line::format(topic, partition, record, texts)?.as_bytes())?,
            Format::Values => field(&mut self.out, value.or(record.value.as_deref()))?,
            Format::Keyed(separator) => {
                field(&mut self.out, key.or(record.key.as_deref()))?;
                self.out.write_all(separator.as_bytes())?;
                field(&mut self.out, value.or(record.value.as_deref()))?;
            }
        }
        self.out.write_all(b"\n")
    }
}
