//! The arguments of `strandline topics copy`, and the name that they give a copy. Rules: SE-35.

use std::collections::BTreeSet;

use clap::{Args, value_parser};
use serde_json::json;
use strandline_config::units::duration_ms;
use strandline_records::Compression;
use strandline_search::Criteria;
use strandline_text::position::Position;
use twox_hash::XxHash3_64;

use crate::admin::records::find::filter::Filter;
use crate::admin::records::find::options::SelectorOptions;
use crate::admin::records::order::OrderOptions;
use crate::admin::records::range::Bounds;
use crate::admin::records::sender::compression;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline topics copy orders orders-january --from 2026-01-01 --to 2026-02-01
  strandline topics copy orders orders --key customer-471 --target-profile staging
  strandline topics copy orders load-test --from -1d --pace 60x --retime

After an interruption, run the same command again, on any machine. It continues without a duplicate or a gap.")]
pub(crate) struct CopyOptions {
    /// The topic to read.
    pub(super) source: String,
    /// The topic to write. A missing one is created like the source, with unlimited retention.
    pub(super) target: String,
    /// The saved connection of the target's cluster. The default is the source's cluster.
    #[arg(long, value_name = "NAME")]
    pub(super) target_profile: Option<String>,
    /// The inclusive start: start, an offset, a time in UTC such as 2026-01-01T12:00, or an age such as -1h.
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true, value_parser = Written::parse, default_value = "start")]
    from: Written,
    /// The exclusive end, in the same forms. Records that arrive after the first run's start are left out, unless the source is compacted and this is end.
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true, value_parser = Written::parse, default_value = "end")]
    to: Written,
    /// Ends a partition at its first record that is this much after the time in --to, such as 10m.
    #[arg(long, value_name = "DURATION", value_parser = duration_ms)]
    max_lateness: Option<i64>,
    /// Partitions, separated by commas. The default is all.
    #[arg(long, short, value_delimiter = ',')]
    pub(super) partition: Vec<i32>,
    #[command(flatten)]
    pub(super) selectors: SelectorOptions,
    #[command(flatten)]
    pub(super) order: OrderOptions,
    /// Gives each copy the current time as its timestamp.
    #[arg(long)]
    pub(super) retime: bool,
    /// Starts a new copy although the target has records.
    #[arg(long)]
    pub(super) append: bool,
    /// For a new target. The default is its broker's default.replication.factor.
    #[arg(long, short, value_name = "REPLICAS", value_parser = value_parser!(i16).range(1..))]
    pub(super) replication_factor: Option<i16>,
    /// none, gzip, snappy, lz4 or zstd. The last three are faster, but some consumers need a further package for them.
    #[arg(long, short = 'z', value_name = "CODEC", value_parser = compression, default_value = "gzip")]
    pub(super) compression: Compression,
}

/// A position with its text, which stays the same for an age.
#[derive(Debug, Clone)]
struct Written {
    text: String,
    position: Position,
}

impl CopyOptions {
    pub(super) fn bounds(&self) -> Bounds {
        Bounds {
            from: self.from.position,
            to: self.to.position,
            max_lateness_ms: self.max_lateness,
        }
    }

    /// Returns whether the same arguments name another range at another time.
    pub(super) fn has_age(&self) -> bool {
        self.from.is_age() || self.to.is_age()
    }

    /// Returns the group that has the copy's progress. Only arguments that change the copied records count.
    pub(super) fn group(&self, source_cluster: &str, filter: &Filter) -> String {
        // Another machine can know the registry by another URL.
        let criteria = Criteria {
            registry: Default::default(),
            ..filter.selector().criteria().clone()
        };
        let selector = XxHash3_64::oneshot(&criteria.encode());
        let is_decoding = filter.has_registry() && !filter.selector().decoded_parts().is_empty();
        let arguments = json!([
            source_cluster,
            self.source,
            self.from.text,
            self.to.text,
            self.max_lateness,
            BTreeSet::from_iter(&self.partition),
            selector,
            is_decoding,
            self.retime,
        ]);
        let hash = XxHash3_64::oneshot(arguments.to_string().as_bytes());
        format!("strandline-copy-{}-{hash:016x}", self.target)
    }
}

impl Written {
    fn is_age(&self) -> bool {
        Position::at(&self.text, 0) != Position::at(&self.text, i64::MAX)
    }

    fn parse(text: &str) -> Result<Self, &'static str> {
        Ok(Self {
            text: text.trim().to_owned(),
            position: Position::from_argument(text)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::admin::options::ConnectOptions;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        options: CopyOptions,
    }

    fn group(arguments: &str) -> String {
        let words = ["copy", "a", "b"].into_iter();
        let options = Line::parse_from(words.chain(arguments.split_whitespace())).options;
        let filter = options.selectors.filter(&ConnectOptions::default());
        options.group("cluster", &filter.unwrap())
    }

    #[test]
    fn only_arguments_that_change_the_records_make_another_copy() {
        let first = group("--from -1h --key x --key y -p 0,1");
        let same = "--from -1h --key y --key x -p 1,0 --pace 2x --append -z zstd";
        assert_eq!(group(same), first);
        let others = ["", "--from -1h", "--to 5", "--key x", "-p 0", "--retime"];
        assert_eq!(BTreeSet::from(others.map(group)).len(), others.len());
    }
}
