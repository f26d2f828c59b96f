//! Writes the records of `consume` to standard output.

use std::io::{self, BufWriter, IsTerminal, Stdout, Write};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{FileType, fstat};
use strandline_client::Error;
use strandline_node::text::json_line;
use strandline_node::text::template::Template;
use strandline_records::Record;
use strandline_schemas::{Part, Texts};

pub(super) struct Printer {
    out: BufWriter<Stdout>,
    /// `None` for JSON lines.
    format: Option<Template>,
    is_terminal: bool,
    pub(super) printed: u64,
    max_records: u64,
    failure: Option<io::Error>,
}

impl Printer {
    pub(super) fn new(format: Option<Template>, max_records: u64) -> Self {
        Self {
            out: BufWriter::with_capacity(64 << 10, io::stdout()),
            format,
            is_terminal: io::stdout().is_terminal(),
            printed: 0,
            max_records,
            failure: None,
        }
    }

    pub(super) fn shown_parts(&self) -> Vec<Part> {
        let shown = self.format.as_ref().map_or([true; 2], Template::shows);
        [Part::Key, Part::Value]
            .into_iter()
            .zip(shown)
            .filter_map(|entry| entry.1.then_some(entry.0))
            .collect()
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
        let kind = fstat(self.out.get_ref()).map(|status| FileType::from_raw_mode(status.st_mode));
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
        mut record: Record,
        texts: Texts,
    ) -> io::Result<()> {
        let Some(template) = &self.format else {
            return writeln!(
                self.out,
                "{}",
                json_line::format(topic, partition, record, texts)?
            );
        };
        let [key, value] = texts.map(|text| Some(text?.ok()?.into()));
        record.key = key.or(record.key);
        record.value = value.or(record.value);
        template.write(&mut self.out, topic, partition, &record, self.is_terminal)
    }
}
