//! The `strandline topics repair-table` command.
//!
//! **Retries**: a leader keeps the request only in memory, so the command repeats it to a new leader.

use clap::Args;
use serde_json::json;
use strandline_calls::commands::{DescribeRepair, StartRepair};
use strandline_calls::tables::{RepairTable, Repairing};
use strandline_client::Router;
use strandline_client::partitions::Lookup;

use crate::admin::error::AdminError;
use crate::admin::manage::listing::Listing;
use crate::admin::offsets;
use crate::admin::options::WaitOptions;
use crate::admin::requests::ask_leaders;
use crate::admin::session::watch;
use crate::admin::status::Status;
use crate::admin::undo::call::note_final;
use crate::progress::count;

#[derive(Debug, Args)]
pub(super) struct RepairOptions {
    /// Also converts intact files again, with today's settings, if the log has all their records. Queries can fail until it ends.
    #[arg(long)]
    rewrite: bool,
    /// Replaces the table in the Iceberg catalogue, and keeps its files. It loses its snapshots, its grants and the changes of other writers.
    #[arg(long, conflicts_with = "no_wait")]
    recreate: bool,
    /// Forgets the lost files that an earlier check has reported, and lets --rewrite replace rows whose schema is lost. This is final.
    #[arg(long)]
    accept_loss: bool,
    /// Deletes all files of the table, and converts what the log has now. Rows that have expired or were compacted are lost for good. A database's current state can depend on them: read docs/reference/tables.md first.
    #[arg(long, requires = "accept_loss", conflicts_with = "rewrite")]
    start_over: bool,
    #[command(flatten)]
    wait: WaitOptions,
}

struct Progress(Vec<Repairing>);

pub(super) async fn repair(
    router: &Router,
    topic: &str,
    options: &RepairOptions,
) -> Result<Listing, AdminError> {
    let only_catalog = RepairTable {
        topic: topic.to_owned(),
        partitions: offsets::partitions(router, topic, &[]).await?,
        id: strandline_env::random(),
        ..RepairTable::default()
    };
    let request = RepairTable {
        id: !only_catalog.id,
        has_files: true,
        must_rewrite: options.rewrite,
        must_recreate: options.recreate,
        accepts_loss: options.accept_loss,
        must_start_over: options.start_over,
        ..only_catalog.clone()
    };
    if options.start_over {
        note_final("the deletion of the table's files");
    } else if options.accept_loss {
        note_final("giving up the lost files and rows");
    } else if options.rewrite {
        note_final("the replacement of the table's files");
    }
    if options.recreate {
        note_final("the loss of the table's snapshots and grants");
    }
    let mut progress = run(router, &request, &options.wait).await?;
    // A disabled table ends with its files.
    if progress.0.iter().all(|repair| !repair.has_table) && !options.start_over {
        return Err(AdminError::Refused(format!(
            "topic {topic} has no table: its strandline.table.format is none"
        )));
    }
    let repaired = progress.sum(|repair| repair.repaired_files);
    if let unchanged @ 1.. = progress.sum(|repair| repair.unchanged_files.unwrap_or(0)) {
        crate::exit::print_error(&format!(
            "{} cannot be converted again, because records have left the log or were compacted",
            count(unchanged, "file")
        ));
    }
    if options.recreate && progress.is_done() {
        // Each leader has replaced the table, so all but the last must register their files again.
        progress = run(router, &only_catalog, &options.wait).await?;
    }
    let mut listing = progress.listing(topic, repaired, options.wait.no_wait);
    if progress.0.iter().any(|repair| repair.is_misplaced) {
        crate::exit::print_error(
            "the catalogue has chosen the table's location, so the credentials that it gives readers miss the files: let it accept their location, and then use --recreate",
        );
        listing.has_problems |= options.recreate;
    }
    Ok(listing)
}

async fn run(
    router: &Router,
    request: &RepairTable,
    wait: &WaitOptions,
) -> Result<Progress, AdminError> {
    let lookup = Lookup::new(router, &request.topic, &request.partitions);
    let part = |partitions| RepairTable {
        partitions,
        ..request.clone()
    };
    let describe = async || ask_leaders(&lookup, |indexes| DescribeRepair(part(indexes))).await;
    let start = async || ask_leaders(&lookup, |indexes| StartRepair(part(indexes))).await;
    let query = async || match Progress::of(describe().await?) {
        progress if progress.is_accepted() => Ok(progress),
        _ => start().await.map(Progress::of),
    };
    watch(query, (!wait.no_wait).then_some(wait)).await
}

impl Progress {
    fn of(mut all: Vec<Repairing>) -> Self {
        all.sort_by_key(|repair| repair.partition);
        Self(all)
    }

    fn sum(&self, part: fn(&Repairing) -> u64) -> u64 {
        self.0.iter().map(part).fold(0, u64::saturating_add)
    }

    fn is_done(&self) -> bool {
        self.0.iter().all(|repair| repair.is_done)
    }

    fn is_accepted(&self) -> bool {
        self.0.iter().all(|repair| repair.is_accepted)
    }

    fn listing(&self, topic: &str, repaired: u64, is_detached: bool) -> Listing {
        let files = self.sum(|repair| repair.files);
        let lost_rows = self.sum(|repair| repair.lost_rows);
        let undecodable = self.sum(|repair| repair.undecodable_files.unwrap_or(0));
        let errors = Vec::from_iter(self.0.iter().filter_map(|repair| {
            Some(json!({"partition": repair.partition, "error": repair.error.as_ref()?}))
        }));
        let mut listing = Listing::new(json!({
            "topic": topic, "done": self.is_done(), "files": files, "repaired_files": repaired, "errors": errors,
            "undecodable_files": undecodable, "lost_rows": lost_rows, "lost": Vec::from_iter(self.0.iter().flat_map(|repair| &repair.lost)),
        }));
        listing.has_problems = lost_rows > 0
            || undecodable > 0
            || !(self.is_done() || is_detached && self.is_accepted());
        listing = listing.line(&match (self.is_done(), self.is_working()) {
            (true, _) => format!(
                "the table of topic {topic} has {}; repaired {}",
                count(files, "file"),
                count(repaired, "data file")
            ),
            (false, true) => self.progress(),
            (false, false) => {
                "the repair has failed so far, and the brokers keep trying".to_owned()
            }
        });
        if undecodable > 0 {
            listing = listing.line(&format!("the rewrite has kept {} whose records can no longer be decoded as before: restore their schemas in the registry, or correct strandline.table.value. If the stored values are wrong, add --accept-loss. Rows without a schema then keep only their bytes", count(undecodable, "file")));
        }
        if lost_rows > 0 {
            listing = listing.line(&format!("the table lacks {}, whose records have left the log or were compacted: restore the files that have a key here and repeat the command, or use --accept-loss", count(lost_rows, "row")));
        }
        listing
            .table(
                "lost",
                &["partition", "first_offset", "last_offset", "rows", "key"],
            )
            .table("errors", &["partition", "error"])
    }
}

impl Status for Progress {
    fn is_working(&self) -> bool {
        self.0
            .iter()
            .any(|repair| !repair.is_done && repair.error.is_none())
    }

    fn waiting(&self) -> &[String] {
        &[]
    }

    fn progress(&self) -> String {
        match (self.is_accepted(), self.sum(|repair| repair.open_files)) {
            (false, _) => "another repair of the table is in progress".to_owned(),
            (true, 0) => "the repair is in progress".to_owned(),
            (true, files) => format!("{} left to check or repair", count(files, "file")),
        }
    }
}
