//! The `strandline topics current-state` command.

use clap::{Args, ValueEnum};
use serde_json::json;
use strandline_calls::commands::CurrentState;
use strandline_calls::tables::{StateQuery, StateRequest};
use strandline_client::Router;
use strandline_client::partitions::Lookup;

use crate::admin::error::AdminError;
use crate::admin::offsets;
use crate::admin::options::ConnectOptions;
use crate::admin::requests::ask_leaders;
use crate::admin::session::output;
use crate::exit::{Output, print_error};
use crate::progress::count;

#[derive(Debug, Args)]
pub(super) struct StateOptions {
    /// The topic's name.
    topic: String,
    /// The engine that runs the query.
    #[arg(long, value_enum, default_value_t = Engine::Duckdb)]
    engine: Engine,
    /// Reads the Iceberg table through the catalogue that has this name in the engine. The default is to read the files.
    #[arg(long, value_name = "NAME")]
    catalog: Option<String>,
    /// Marks a database's rows that lack a value in the column _is_misfit. By default, the query fails on them.
    #[arg(long)]
    allow_misfits: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Engine {
    Duckdb,
    Spark,
}

pub(super) async fn print(
    router: &Router,
    options: &StateOptions,
    connect: &ConnectOptions,
) -> Result<Output, AdminError> {
    let topic = &options.topic;
    let partitions = offsets::partitions(router, topic, &[]).await?;
    let request = |partitions, lacks_compacted| {
        CurrentState(StateRequest {
            topic: topic.clone(),
            partitions,
            is_spark: options.engine == Engine::Spark,
            catalog: options.catalog.clone(),
            allows_misfits: options.allow_misfits,
            lacks_compacted,
        })
    };
    let lookup = Lookup::new(router, topic, &partitions);
    let mut all = ask_leaders(&lookup, |indexes| request(indexes, false)).await?;
    if all.iter().any(|query| query.lacks_compacted) {
        all = ask_leaders(&lookup, |indexes| request(indexes, true)).await?;
    }
    let Some((_, sql)) = all
        .iter()
        .filter_map(|query| Some((query.newest_ms, query.sql.as_ref()?)))
        .max()
    else {
        return Err(AdminError::Refused(format!(
            "the table of topic {topic} has no rows yet: `strandline topics upload {topic}` ends the wait of its records"
        )));
    };
    let sum = |part: fn(&StateQuery) -> u64| all.iter().map(part).fold(0, u64::saturating_add);
    let lost_rows = sum(|query| query.lost_rows);
    let history = sum(|query| query.history_offsets);
    if lost_rows > 0 {
        print_error(&format!(
            "the table has lost {}, so the result may be wrong: see `strandline topics repair-table {topic}`",
            count(lost_rows, "row")
        ));
    }
    if history > 0 {
        print_error(&format!(
            "the result is incomplete until the brokers have converted {} of the history",
            count(history, "more offset")
        ));
    }
    let has_expired = all.iter().any(|query| query.has_expired);
    if has_expired {
        print_error(
            "the topic's first records have left the table, so the result lacks each key without a later record",
        );
    } else if all.iter().any(|query| query.may_expire) {
        print_error(
            "an unchanged key will leave the result when its record expires: set cleanup.policy=compact, or strandline.table.retention.ms=-1",
        );
    }
    let result = json!({"topic": topic, "sql": sql, "lost_rows": lost_rows, "history_offsets": history, "expired": has_expired});
    let text = format!("{sql};");
    output(
        connect,
        &result,
        text,
        lost_rows > 0 || history > 0 || has_expired,
    )
}
