//! Formats the load of clients as a table.

use strandline_reports::clients::{ClientQuery, ClientRow, ClientUsage, Clients, Dimension};
use strandline_reports::groups::short_duration;
use strandline_text::printable;

use crate::progress::size;
use crate::table::align;

/// The titles of the columns that follow the names.
pub(super) const FIGURES: [&str; 9] = [
    "in/s",
    "out/s",
    "req/s",
    "bucket/s",
    "conns",
    "errors",
    "throttled",
    "problem",
    "software",
];

/// Returns the whole view, with names of any length.
pub(super) fn page(view: &Clients, query: &ClientQuery) -> String {
    let notes = notes(view, query).join("\n");
    format!("{}\n\n{notes}", align(&cells(view, query)))
}

/// Returns the titles, the rows, the others and the total.
pub(super) fn cells(view: &Clients, query: &ClientQuery) -> Vec<Vec<String>> {
    let titles = query.by.iter().map(|dimension| title(*dimension));
    let mut lines = vec![Vec::from_iter(titles.chain(FIGURES).map(str::to_owned))];
    for row in &view.rows {
        let names = query.by.iter().map(|dimension| name_of(row, *dimension));
        let software = Some(row.software.join(", ")).filter(|all| !all.is_empty());
        let figures = figures(&row.usage, query, name(software.as_deref()));
        lines.push(names.chain(figures).collect());
    }
    let others = view.others.iter().map(|usage| ("(others)", usage));
    for (label, usage) in others.chain([("(total)", &view.total)]) {
        let mut line = vec![label.to_owned()];
        line.resize(query.by.len(), String::new());
        line.extend(figures(usage, query, String::new()));
        lines.push(line);
    }
    lines
}

/// Says what the figures cover, and what they lack.
pub(super) fn notes(view: &Clients, query: &ClientQuery) -> Vec<String> {
    let mut notes = Vec::from_iter(silent_brokers(
        &view.silent_brokers,
        "all figures lack its clients",
    ));
    let brokers = view.brokers.bytes_in_per_second + view.brokers.bytes_out_per_second;
    notes.push(format!(
        "over the last {} s; not in the total: {}/s between brokers",
        view.window_ms / 1000,
        bytes(brokers)
    ));
    if view.has_hidden_topics {
        notes.push("the others include topics that you may not describe".to_owned());
    }
    if view.has_unnamed_clients {
        notes.push(
            match query.has_filter() {
                true => {
                    "too many clients: the smallest have lost their names, and are missing here"
                }
                false => {
                    "too many clients: the smallest have lost their names, and are among the others"
                }
            }
            .to_owned(),
        );
    }
    notes
}

/// Names the brokers that did not report, with the consequence for each.
pub(super) fn silent_brokers(ids: &[i32], consequence: &str) -> Option<String> {
    let each = ids
        .iter()
        .map(|id| format!("broker {id} did not report, so {consequence}"));
    (!ids.is_empty()).then(|| Vec::from_iter(each).join("; "))
}

/// Formats a name that a client has chosen.
pub(super) fn name(name: Option<&str>) -> String {
    match name {
        None => "-".to_owned(),
        Some("") => "\"\"".to_owned(),
        Some(name) => printable::text(name.as_bytes()),
    }
}

fn title(dimension: Dimension) -> &'static str {
    match dimension {
        Dimension::User => "user",
        Dimension::ClientId => "client id",
        Dimension::Host => "host",
        Dimension::Topic => "topic",
    }
}

fn name_of(row: &ClientRow, dimension: Dimension) -> String {
    let names = &row.names;
    match dimension {
        Dimension::User => name(names.user.as_deref().or(Some("(unknown)"))),
        Dimension::ClientId => name(names.client_id.as_deref()),
        Dimension::Host => name(names.host.map(|host| host.to_string()).as_deref()),
        Dimension::Topic => name(names.topic.as_deref().or(Some("(no topic)"))),
    }
}

fn figures(usage: &ClientUsage, query: &ClientQuery, software: String) -> [String; FIGURES.len()] {
    let problems = usage.error.iter().chain(&usage.quota);
    let problem = Vec::from_iter(problems.map(String::as_str)).join(", ");
    [
        bytes(usage.bytes_in_per_second),
        bytes(usage.bytes_out_per_second),
        rate(usage.requests_per_second),
        bytes(usage.bucket_bytes_per_second),
        match query.uses(Dimension::Topic) {
            true => "-".to_owned(),
            false => usage.connections.to_string(),
        },
        usage.errors.to_string(),
        match usage.throttled_ms {
            0 => "0".to_owned(),
            ms => short_duration(ms as i64),
        },
        name(Some(problem.as_str()).filter(|problem| !problem.is_empty())),
        software,
    ]
}

/// Never rounds a rate to 0.
fn bytes(per_second: f64) -> String {
    match per_second.ceil() as u64 {
        0 => "0".to_owned(),
        bytes @ 1..1000 => format!("{bytes} B"),
        bytes => size(bytes),
    }
}

/// Never rounds a rate to 0.
fn rate(per_second: f64) -> String {
    match per_second {
        ..=0.0 => "0".to_owned(),
        ..0.1 => "<0.1".to_owned(),
        ..100.0 => format!("{per_second:.1}"),
        _ => format!("{per_second:.0}"),
    }
}
