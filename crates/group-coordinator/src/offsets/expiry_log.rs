//! Names the groups whose offsets expire in the log, at a bounded rate. Rules: G-64.
//!
//! A line lists many groups, so that the bound rarely omits one.

use std::collections::BTreeSet;
use std::sync::Arc;

/// A line ends with the group that takes its list past this size.
const LINE_BYTES: usize = 8 << 10;
/// A shard writes at most this many lines at once, and on average one per [`LINE_INTERVAL_MS`].
const BURST_LINES: i64 = 60;
const LINE_INTERVAL_MS: i64 = 10_000;
const MAX_ID_CHARS: usize = 255;
const MAX_TOPICS: usize = 3;

/// Why offsets expire.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ExpiryCause {
    Retention,
    Limit,
}

/// The log lines of one shard.
#[derive(Debug, Default)]
pub(crate) struct ExpiryLog {
    /// The monotonic time until which the earlier lines have used up the rate.
    busy_until_ms: Option<i64>,
    /// The number of groups that the rate has omitted since the last line.
    omitted: usize,
}

/// A group with the partitions whose offsets expire.
pub(crate) type ExpiredGroup<'a> = (&'a str, &'a [(Arc<str>, i32)]);

#[derive(Debug, PartialEq, Eq)]
struct Line {
    groups: String,
    omitted: usize,
}

impl ExpiryLog {
    pub(crate) fn write(
        &mut self,
        cause: ExpiryCause,
        groups: &[ExpiredGroup<'_>],
        monotonic_ms: i64,
    ) {
        for Line { groups, omitted } in self.lines(groups, monotonic_ms) {
            match cause {
                ExpiryCause::Retention => {
                    tracing::info!(%groups, omitted, "removed the expired offsets of idle groups: their consumers start at auto.offset.reset");
                }
                ExpiryCause::Limit => {
                    tracing::warn!(%groups, omitted, "removed the offsets of the longest-idle groups before their records expire, because idle groups have reached their limit on memory: delete the groups that are no longer used");
                }
            }
        }
    }

    fn lines(&mut self, groups: &[ExpiredGroup<'_>], monotonic_ms: i64) -> Vec<Line> {
        let mut lines = Vec::new();
        let mut rest = groups.iter();
        while rest.len() > 0 && self.take_line(monotonic_ms) {
            let mut groups = String::new();
            while groups.len() < LINE_BYTES
                && let Some(group) = rest.next()
            {
                groups.push_str(if groups.is_empty() { "" } else { ", " });
                groups.push_str(&describe(group));
            }
            lines.push(Line { groups, omitted: 0 });
        }
        self.omitted += rest.len();
        if let Some(last) = lines.last_mut() {
            last.omitted = std::mem::take(&mut self.omitted);
        }
        lines
    }

    fn take_line(&mut self, now_ms: i64) -> bool {
        let from_ms = self.busy_until_ms.unwrap_or(now_ms).max(now_ms);
        let has_room = from_ms - now_ms < BURST_LINES * LINE_INTERVAL_MS;
        if has_room {
            self.busy_until_ms = Some(from_ms + LINE_INTERVAL_MS);
        }
        has_room
    }
}

/// Returns a text such as `"billing" (orders payments)`. It escapes the id, which a client has chosen.
fn describe(group: &ExpiredGroup<'_>) -> String {
    let (id, partitions) = group;
    let id: String = id.chars().take(MAX_ID_CHARS).collect();
    let topics: BTreeSet<&str> = partitions.iter().map(|(topic, _)| &**topic).collect();
    let named: Vec<_> = topics.iter().copied().take(MAX_TOPICS).collect();
    match topics.len() - named.len() {
        0 => format!("{id:?} ({})", named.join(" ")),
        more => format!("{id:?} ({} and {more} more)", named.join(" ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines_for(log: &mut ExpiryLog, count: usize, now_ms: i64) -> Vec<Line> {
        let partitions = [(Arc::from("orders"), 0), (Arc::from("orders"), 1)];
        let ids: Vec<_> = (0..count).map(|index| format!("job-{index}")).collect();
        let groups: Vec<_> = ids.iter().map(|id| (&**id, &partitions[..])).collect();
        log.lines(&groups, now_ms)
    }

    fn named(lines: &[Line]) -> usize {
        let counts = lines.iter().map(|line| line.groups.matches("job-").count());
        counts.sum()
    }

    #[test]
    fn a_few_lines_name_thousands_of_groups() {
        let lines = lines_for(&mut ExpiryLog::default(), 5_000, 0);
        assert_eq!((named(&lines), lines.len()), (5_000, 13));
        assert!(
            lines[0]
                .groups
                .starts_with(r#""job-0" (orders), "job-1" (orders)"#)
        );
    }

    #[test]
    fn groups_beyond_the_rate_are_counted() {
        let mut log = ExpiryLog::default();
        let lines = lines_for(&mut log, 100_000, 0);
        assert_eq!(lines.len(), 60);
        assert_eq!(named(&lines) + lines[59].omitted, 100_000);
        assert_eq!(lines_for(&mut log, 7, 0), []);
        let later = lines_for(&mut log, 1, LINE_INTERVAL_MS);
        assert_eq!((named(&later), later[0].omitted), (1, 7));
    }

    #[test]
    fn an_id_cannot_forge_or_flood_a_line() {
        let partitions = ["a", "b", "c", "d", "e"].map(|topic| (Arc::from(topic), 0));
        assert_eq!(
            describe(&("x\ny", &partitions)),
            r#""x\ny" (a b c and 2 more)"#
        );
        assert!(describe(&(&"x".repeat(30_000), &partitions)).len() < 300);
    }
}
