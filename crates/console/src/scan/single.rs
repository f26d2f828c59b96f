//! Reads one whole record.

use std::ops::ControlFlow;

use strandline_client::cursor::Cursor;
use strandline_client::only;
use strandline_records::Record;
use strandline_schemas::Texts;
use strandline_types::Offset;

use crate::error::{ErrorKind, Result};
use crate::scan::reader::Reader;
use crate::scan::turn::Sink;

pub(crate) struct Single {
    pub(crate) partition: i32,
    pub(crate) record: Record,
    pub(crate) texts: Texts,
    pub(crate) is_cold: bool,
}

impl Sink for Option<(Record, Texts)> {
    fn accept(&mut self, _: i32, record: Record, texts: Texts) -> ControlFlow<()> {
        *self = Some((record, texts));
        ControlFlow::Break(())
    }
}

impl Single {
    pub(crate) async fn read(reader: Reader, partition: i32, offset: Offset) -> Result<Self> {
        let bounds = only(reader.partitions.bounds(&[partition]).await?)?;
        let mut found = None;
        if (bounds.start..bounds.end).contains(&offset) {
            let mut cursor = Cursor::new(offset..offset + 1);
            reader.read(partition, &mut cursor, 1, &mut found).await?;
        }
        let title = reader.partitions.title(partition);
        let (record, texts) = found.ok_or_else(|| {
            ErrorKind::NotFound.with(format!("{title} has no record at offset {offset}"))
        })?;
        Ok(Self {
            partition,
            record,
            texts,
            is_cold: offset < bounds.disk_start,
        })
    }
}
