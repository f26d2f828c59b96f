//! Answers the commands' questions about a table: the query of its current state, and its cost.

use std::collections::HashSet;

use strandline_calls::tables::{StateQuery, StateRequest, TableCost};
use strandline_calls::{Refusal, unavailable};
use strandline_config::{TableFormat, TopicConfig, TopicKind};
use strandline_hosting::tiering::Consequences;
use strandline_lake::{Dialect, Origin, Query, iceberg_name, monthly_requests};
use strandline_tiering::{MergeLimits, PriceOrigin, Prices, RemotePartition, TableKeys};
use strandline_types::Retention;

use super::repair_table::{partitions, tables};
use crate::broker::Broker;

pub(crate) async fn current_state(
    broker: &Broker,
    request: &StateRequest,
) -> Result<Vec<StateQuery>, Refusal> {
    let tables = tables(broker)?;
    let mut all = Vec::new();
    for led in partitions(broker, &request.topic, &request.partitions)? {
        let partition = broker
            .replicas
            .by_name(&request.topic, led.identity().1)
            .map_err(unavailable)?;
        let config = partition.config();
        if config.strandline_table_format == TableFormat::None {
            return Err(Refusal::Invalid(format!(
                "topic {} has no table: its strandline.table.format is none",
                request.topic
            )));
        }
        if partition.log.log_end_offset() == 0 {
            continue;
        }
        let remote = partition.chain().open().await.map_err(unavailable)?;
        let part = share(&remote, &config)?;
        all.push((part, led, remote, config));
    }
    // Compaction may have removed a partition's newest values.
    all.sort_by_key(|entry| std::cmp::Reverse(entry.0.newest_ms));
    let mut found_ms = None;
    for (part, led, remote, config) in &mut all {
        if part.newest_ms <= found_ms {
            break;
        }
        let query = Query {
            dialect: if request.is_spark {
                Dialect::Spark
            } else {
                Dialect::DuckDb
            },
            origin: origin(
                broker,
                config,
                &remote.table().keys(),
                request.catalog.as_deref(),
            )?,
            allows_misfits: request.allows_misfits,
            lacks_compacted: request.lacks_compacted,
        };
        let sql = Box::pin(tables.current_state(led, remote, &query)).await;
        let (at_ms, sql) = sql
            .ok_or_else(|| unavailable("the leader has changed"))?
            .map_err(unavailable)?;
        part.newest_ms = Some(at_ms);
        part.sql = Some(sql);
        found_ms = found_ms.max(Some(at_ms));
    }
    Ok(all.into_iter().map(|entry| entry.0).collect())
}

/// Describes what a partition's rows lack.
fn share(remote: &RemotePartition, config: &TopicConfig) -> Result<StateQuery, Refusal> {
    let view = remote.view();
    let state = remote.table().state().map_err(unavailable)?;
    // Until the partition joins its table, all tiered records await their conversion.
    let end = view.end_offset().unwrap_or(0);
    let history_end = state
        .as_ref()
        .map_or(end, |state| state.history_end.min(end));
    let state = state.unwrap_or_default();
    let (lost, present): (Vec<_>, Vec<_>) = state.files.iter().partition(|file| file.is_lost);
    let [history_offsets, done] = [&state.missing(0..history_end), &state.done].map(|ranges| {
        ranges
            .iter()
            .map(|range| range.end.abs_diff(range.start))
            .sum::<u64>()
    });
    Ok(StateQuery {
        newest_ms: present.iter().map(|file| file.max_timestamp).max(),
        sql: None,
        has_expired: view.log_start_offset() > 0
            && state.files.iter().all(|file| file.first_offset > 0),
        may_expire: config.retention() != Retention::UNLIMITED
            && config.strandline_table_retention_ms != -1,
        lost_rows: lost.iter().map(|file| file.rows).sum(),
        history_offsets,
        lacks_compacted: history_end.min(view.manifest().cleaned_end()) > 0
            && present.iter().map(|file| file.rows).sum::<u64>() < done + history_offsets,
    })
}

/// Like [`cost`], for a change that another broker may just have confirmed.
pub(crate) async fn newest_cost(broker: &Broker, topic: &str) -> Option<TableCost> {
    broker.controller.has_newest_metadata().await;
    cost(broker, topic)
}

/// Returns `None` unless the topic has a table.
fn cost(broker: &Broker, topic: &str) -> Option<TableCost> {
    let image = broker.metadata.image();
    let ours = broker.config.get();
    let (config, _) =
        TopicConfig::resolve_stored(image.configs().topic(topic)?, &ours, TopicKind::User);
    let all = image
        .topics()
        .by_name(topic)
        .filter(|_| config.strandline_table_format != TableFormat::None)?
        .partitions();
    let leaders: HashSet<_> = all
        .iter()
        .map(|partition| partition.replicas.first())
        .collect();
    let iceberg = (
        leaders.len(),
        ours.strandline.table_catalog_commit_interval_ms,
    );
    let after = Consequences {
        is_compacted: config.cleanup_policy.compact,
        has_table: true,
        followers: all.first()?.replicas.len().saturating_sub(1),
    };
    // The partitions of a leader take turns at the uploads that only `segment.ms` asks for.
    let turn_ms = after.grant_interval_ms() * all.len().div_ceil(leaders.len()) as i64;
    let roll_ms = config.segment_ms.max(turn_ms);
    let delay_ms = match config.strandline_tier_max_delay_ms {
        ..=0 => roll_ms,
        delay_ms if after.is_compacted => delay_ms.min(roll_ms),
        // Small segments wait for further ones.
        delay_ms => delay_ms.min(MergeLimits::span_ms(roll_ms, config.retention_ms)),
    };
    let [writes, reads] = monthly_requests(
        all.len(),
        delay_ms,
        config.strandline_table_iceberg_enable.then_some(iceberg),
    );
    let prices = broker.replicas.tier()?.prices();
    Some(TableCost {
        fees: prices.requests(writes, reads),
        prices: price_list(prices),
        partitions: all.len(),
        delay_ms,
    })
}

/// Says whose prices an estimate uses.
pub(super) fn price_list(prices: &Prices) -> String {
    match prices.origin() {
        Some(PriceOrigin { name, date, source }) => {
            format!("the list prices of {name} as of {date}, from {source}")
        }
        None => "strandline.store.prices.file, and is in its currency".to_owned(),
    }
}

fn origin(
    broker: &Broker,
    topic: &TopicConfig,
    keys: &TableKeys,
    catalog: Option<&str>,
) -> Result<Origin, Refusal> {
    let config = broker.config.get();
    let Some(catalog) = catalog else {
        let bucket = config
            .strandline
            .table_catalog_bucket_url
            .as_ref()
            .unwrap_or(&config.store_url);
        return Ok(Origin::Files(format!(
            "{}/{}",
            bucket.trim_end_matches('/'),
            keys.prefix()
        )));
    };
    if !topic.strandline_table_iceberg_enable {
        return Err(Refusal::Invalid("the table is in no catalogue: omit --catalog, or set strandline.table.iceberg.enable=true".to_owned()));
    }
    Ok(Origin::Catalog([
        catalog.to_owned(),
        config.strandline.table_catalog_namespace.clone(),
        iceberg_name(keys, &topic.strandline_table_iceberg_name),
    ]))
}
