//! Writes the bill as a table, with the period and the prices below it.

use strandline_config::units::spell_duration;
use strandline_reports::cost::{Items, Period, Prices, Row, RowKind, Statement};

use crate::table::{align, time};

const AMOUNTS: [&str; 9] = [
    "BUCKET",
    "TABLES",
    "REQUESTS",
    "DISKS",
    "REPLICATION",
    "PRODUCERS",
    "CONSUMERS",
    "QUEUES",
    "TOTAL",
];

pub(super) fn format(statement: &Statement, is_by_prefix: bool) -> String {
    let bill = &statement.bill;
    let head = if is_by_prefix { "PREFIX" } else { "TOPIC" };
    let mut lines = vec![Vec::from_iter(
        [head].into_iter().chain(AMOUNTS).map(str::to_owned),
    )];
    let rows = statement.rows.iter();
    lines.extend(rows.map(|row| cells(label(row), &row.items)));
    let total = if bill.is_complete {
        "TOTAL"
    } else {
        "TOTAL (incomplete)"
    };
    lines.push(cells(total.to_owned(), &bill.items));
    for column in 1..=AMOUNTS.len() {
        let width = lines
            .iter()
            .map(|line| line[column].len())
            .max()
            .unwrap_or(0);
        for line in &mut lines {
            line[column] = format!("{:>width$}", line[column]);
        }
    }
    let mut text = format!("{}\n\n", align(&lines));
    text.push_str("REPLICATION, PRODUCERS, CONSUMERS and QUEUES are the traffic between zones.\n");
    text.push_str(&basis(statement).join("\n"));
    if let Some(advice) = &bill.advice {
        let saving = money(advice.saving);
        text += &format!(
            "\nTo save up to {saving}, set {} on {}.",
            advice.setting, advice.place
        );
    }
    text
}

/// Returns the sentences that say what the figures rest on, and what they lack.
pub(super) fn basis(statement: &Statement) -> Vec<String> {
    let mut lines = vec![period(statement.period), prices(&statement.prices)];
    lines.extend(statement.bill.notes.iter().cloned());
    let omitted = statement.bill.omitted.iter();
    lines.extend(omitted.map(|fees| format!("The total leaves out {fees}.")));
    if statement.rows.iter().any(|row| row.kind == RowKind::Hidden) {
        lines.push("The topics that this user may not describe count only in the row (hidden topics), and in no other row.".to_owned());
    }
    lines
}

fn label(row: &Row) -> String {
    let mut label = row.name.clone();
    match (row.kind, row.topics) {
        (RowKind::DeletedTopic, _) => label.push_str(" (deleted)"),
        (RowKind::Prefix, 1) => label.push_str(" (1 topic)"),
        (RowKind::Prefix, topics) => label += &format!(" ({topics} topics)"),
        _ => {}
    }
    if !row.is_complete {
        label.push_str(" (incomplete)");
    }
    label
}

fn cells(label: String, items: &Items) -> Vec<String> {
    let amounts = [
        items.bucket,
        items.tables,
        items.requests,
        items.disks,
        items.replication,
        items.producers + items.estimated_producers,
        items.consumers + items.estimated_consumers,
        items.estimated_queues,
        items.total(),
    ];
    [label].into_iter().chain(amounts.map(money)).collect()
}

fn money(amount: f64) -> String {
    if amount <= 0.0 {
        "0".to_owned()
    } else if amount < 0.005 {
        "<0.01".to_owned()
    } else {
        format!("{amount:.2}")
    }
}

fn period(Period { from_ms, to_ms, .. }: Period) -> String {
    let length_ms = to_ms.saturating_sub(from_ms).max(1000);
    let unit_ms = if length_ms < 600_000 { 1000 } else { 60_000 };
    format!(
        "Period: {} to {} ({}). The bill is an estimate for 30 days at these rates and at the current sizes, without the machines.",
        time(Some(from_ms)),
        time(Some(to_ms)),
        spell_duration(length_ms / unit_ms * unit_ms)
    )
}

fn prices(prices: &Prices) -> String {
    let list = match &prices.origin {
        Some(origin) => format!(
            "US dollars, at the list prices of {} as of {}",
            origin.name, origin.date
        ),
        None => "those of strandline.store.prices.file".to_owned(),
    };
    format!(
        "Prices: {list}. Per GiB: {} a month in the bucket, {} a month on a disk, {} between zones. Per 1,000 requests: {} for PUT, {} for GET.",
        prices.bucket_per_gib_month,
        prices.disk_per_gib_month,
        prices.zone_traffic_per_gib,
        prices.put_per_1000_requests,
        prices.get_per_1000_requests
    )
}
