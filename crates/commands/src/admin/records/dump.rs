//! The `strandline dump-log` command. It only reads files, and needs no broker.

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use clap::Args;
use strandline_records::{BATCH_HEAD_BYTES, Batch, BatchHeader, records, take_fetched};
use strandline_text::template::Template;

use crate::admin::error::AdminError;
use crate::admin::records::find::filter::MAX_DECOMPRESSED_BYTES;
use crate::admin::records::printer::Printer;
use crate::admin::records::sink::Sink;
use crate::admin::user_text::note;
use crate::exit::Output;

/// The arguments of `strandline dump-log`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline dump-log /var/lib/strandline/log/orders-0/00000000000000000000.log")]
pub struct DumpOptions {
    /// Files that end in .log. The name of their directory gives the topic and the partition.
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// Prints each record in this form, as consume --format does.
    #[arg(long, value_name = "TEXT")]
    format: Option<Template>,
}

pub(crate) fn dump_log(options: &DumpOptions) -> Result<Output, AdminError> {
    let mut printer = Printer::new(options.format.clone(), u64::MAX);
    let mut has_problems = false;
    for path in &options.files {
        let result = dump(path, &mut printer);
        if !printer.flush()? {
            break;
        }
        if let Err(error) = result {
            note(&format!(
                "the records of {} are incomplete: {error}",
                path.display()
            ));
            has_problems = true;
        }
    }
    Ok(Output {
        text: String::new(),
        has_problems,
    })
}

fn dump(path: &Path, printer: &mut Printer) -> io::Result<()> {
    let mut file = BufReader::new(File::open(path)?);
    let path = std::path::absolute(path)?;
    let (topic, index) = partition_of(&path).unwrap_or(("", -1));
    let mut has_warned = false;
    while printer.wants_more()
        && let Some(batch) = read_batch(&mut file)?
    {
        let header = batch.header();
        if header.attributes.is_transactional() && !std::mem::replace(&mut has_warned, true) {
            note(&format!(
                "{} has transactions, and the output includes aborted records",
                path.display()
            ));
        }
        if !header.attributes.is_control() && header.record_count > 0 {
            for record in records(&batch, MAX_DECOMPRESSED_BYTES).map_err(io::Error::other)? {
                let record = record.map_err(io::Error::other)?;
                printer.take((topic, index), record, [None, None]);
            }
        }
    }
    Ok(())
}

fn read_batch(file: &mut impl Read) -> io::Result<Option<Batch>> {
    let mut bytes = Vec::new();
    if file.take(BATCH_HEAD_BYTES as u64).read_to_end(&mut bytes)? == 0 {
        return Ok(None);
    }
    let size = BatchHeader::parse(&bytes)
        .map_err(io::Error::other)?
        .size_in_bytes();
    file.take(size.saturating_sub(bytes.len()) as u64)
        .read_to_end(&mut bytes)?;
    let batch =
        take_fetched(&mut Bytes::from(bytes), MAX_DECOMPRESSED_BYTES).map_err(io::Error::other)?;
    batch
        .map(Some)
        .ok_or_else(|| io::Error::other("the file ends inside a batch"))
}

/// A directory is called `orders-0`, or for example `orders-0.<id>-stray`.
fn partition_of(file: &Path) -> Option<(&str, i32)> {
    let name = file.parent()?.file_name()?.to_str()?;
    let name = if name.ends_with(char::is_numeric) {
        name
    } else {
        name.rsplit_once('.')?.0
    };
    let (topic, index) = name.rsplit_once('-')?;
    Some((topic, index.parse().ok()?))
}
