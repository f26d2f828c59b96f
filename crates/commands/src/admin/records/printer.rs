//! Writes the records of `consume` to standard output, or for a group to a queue.

use std::cell::Cell;
use std::io::{self, BufWriter, IsTerminal, Stdout, Write};
use std::rc::Rc;

use rustix::fs::{FileType, fstat};
use strandline_client::Error;
use strandline_records::Record;
use strandline_schemas::{Part, Texts};
use strandline_text::json_line;
use strandline_text::template::Template;

use crate::admin::records::fetcher::Fetcher;
use crate::admin::records::ledger::{Piece, Queue};
use crate::admin::records::order::Destination;
use crate::admin::records::outlet::is_closed;
use crate::admin::records::sink::{PartitionName, Sink};
use crate::admin::user_text::note;
use crate::progress::erase_line;

const MAX_REPORTS: u64 = 10;

pub(super) struct Printer {
    out: BufWriter<Stdout>,
    /// Gets the records instead of `out`.
    queue: Option<Queue>,
    /// `None` for JSON lines.
    format: Option<Template>,
    shown_parts: Vec<Part>,
    pub(super) is_terminal: bool,
    /// The shown keys and values that name a schema, but cannot be decoded.
    pub(super) undecoded: u64,
    /// A progress line reads it while the printer works.
    pub(super) printed: Rc<Cell<u64>>,
    max_records: u64,
    failure: Option<io::Error>,
}

impl Printer {
    pub(super) fn new(format: Option<Template>, max_records: u64) -> Self {
        let shows = format.as_ref().map_or([true; 2], Template::shows);
        let parts = [Part::Key, Part::Value].into_iter().zip(shows);
        Self {
            shown_parts: parts
                .filter_map(|(part, is_shown)| is_shown.then_some(part))
                .collect(),
            undecoded: 0,
            out: BufWriter::with_capacity(64 << 10, io::stdout()),
            queue: None,
            format,
            is_terminal: io::stdout().is_terminal(),
            printed: Rc::default(),
            max_records,
            failure: None,
        }
    }

    /// Keeps later records for [`Self::next_piece`], instead of writing them.
    pub(super) fn start_queue(&mut self) {
        self.queue = Some(Queue::default());
    }

    pub(super) fn next_piece(&mut self) -> Option<Piece> {
        self.queue.as_mut()?.pop()
    }

    /// Drops the queued records, which then do not count as printed.
    pub(super) fn discard_queue(&mut self) {
        let discarded = self.queue.as_mut().map_or(0, Queue::clear);
        self.printed.update(|printed| printed - discarded);
    }

    pub(super) fn wants_more(&self) -> bool {
        self.failure.is_none() && self.printed.get() < self.max_records
    }

    /// Returns whether more records are wanted. A closed pipe is a normal end.
    pub(super) fn flush(&mut self) -> Result<bool, Error> {
        if self.is_terminal && !self.out.buffer().is_empty() {
            erase_line();
        }
        match self.failure.take().map_or_else(|| self.out.flush(), Err) {
            Ok(()) => Ok(self.printed.get() < self.max_records && !is_closed(self.out.get_ref())),
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(false),
            Err(error) => Err(Error::Refused(format!(
                "cannot write the records: {error}; the last record may be cut off"
            ))),
        }
    }

    /// Returns `true` if records may appear between the lines of standard error, also through a pipe.
    pub(super) fn shares_screen(&self) -> bool {
        let kind = fstat(self.out.get_ref()).map(|status| FileType::from_raw_mode(status.st_mode));
        io::stderr().is_terminal() && (self.is_terminal || kind == Ok(FileType::Fifo))
    }

    fn report_undecoded(
        &mut self,
        (topic, index): PartitionName<'_>,
        record: &Record,
        texts: &Texts,
    ) {
        for ((part, name), text) in [(Part::Key, "key"), (Part::Value, "value")]
            .iter()
            .zip(texts)
        {
            if let Some(Err(why)) = text
                && self.shown_parts.contains(part)
            {
                self.undecoded += 1;
                if self.undecoded <= MAX_REPORTS {
                    let offset = record.offset;
                    note(&format!(
                        "partition {topic}-{index}, {name} at offset {offset}: {why}"
                    ));
                }
            }
        }
    }

    fn write(
        &mut self,
        topic: &str,
        partition: i32,
        mut record: Record,
        texts: Texts,
    ) -> io::Result<()> {
        let offset = record.offset;
        let mut text = Vec::new();
        let mut out: &mut dyn Write = match self.queue {
            Some(_) => &mut text,
            None => &mut self.out,
        };
        if let Some(template) = &self.format {
            let [key, value] = texts.map(|text| Some(text?.ok()?.into()));
            record.key = key.or(record.key);
            record.value = value.or(record.value);
            template.write(&mut out, topic, partition, &record, self.is_terminal)?;
        } else {
            let line = json_line::format(topic, partition, &record, texts) + "\n";
            out.write_all(line.as_bytes())?;
        }
        if let Some(queue) = &mut self.queue {
            queue.push(topic, partition, offset, &text);
        }
        Ok(())
    }
}

impl<'a> Sink<'a> for Printer {
    /// [`Printer::flush`] reports a failure.
    fn take(&mut self, place: PartitionName<'a>, record: Record, texts: Texts) -> bool {
        if !self.has_room(place) {
            return false;
        }
        if self.is_terminal {
            erase_line();
        }
        self.report_undecoded(place, &record, &texts);
        let (topic, index) = place;
        self.failure = self.write(topic, index, record, texts).err();
        self.printed.update(|printed| printed + 1);
        true
    }

    fn has_room(&self, _: PartitionName<'a>) -> bool {
        self.wants_more() && !self.queue.as_ref().is_some_and(Queue::is_full)
    }

    fn shown_parts(&self) -> &[Part] {
        &self.shown_parts
    }
}

impl<'a> Destination<'a> for Printer {
    async fn flush(&mut self, _: &Fetcher<'a>) -> Result<bool, Error> {
        Printer::flush(self)
    }
}
