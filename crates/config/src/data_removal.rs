//! Defines which changes of a setting's value can remove data. Every setting has such a definition.
//!
//! A change removes data if it lets the broker delete or discard something that it would otherwise
//! keep. It does not count if it only lowers the number of copies, as `local.retention.ms` and
//! `min.insync.replicas` do, or only decides when other settings take effect, as `segment.ms` does.
//!
//! Rules: H-1, H-2, H-12.

use std::fmt;

/// The value of a limit that removes nothing.
const NO_LIMIT: i64 = -1;

/// Says whether a change of a setting can remove data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DataRemoval {
    /// No change removes data.
    Never,
    /// These changes do.
    When(&'static [Removal]),
    /// The setting is a deadline for a removal that other settings allow, so it removes nothing more.
    /// Users rely on it to erase data, so the shortest value is the safest (H-12).
    Deadline {
        /// The topic setting that delays the removal. The deadline must not be shorter than its value.
        not_before: &'static str,
    },
}

/// A change of a setting that can remove data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Removal {
    /// How the value changes.
    pub direction: Direction,
    /// How the data goes.
    pub kind: RemovalKind,
    /// The consequence for users. It completes "the change of NAME …".
    pub effect: &'static str,
}

/// The way in which a value changes. Words are compared without case.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    /// The number falls. -1 means no limit, so it is above all numbers. -2 is below them.
    Falls,
    /// The value becomes this word.
    Becomes(&'static str),
    /// The list gains this item.
    Gains(&'static str),
    /// The text becomes empty.
    Empties,
    /// The text changes in any way.
    Changes,
}

/// The way in which data goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RemovalKind {
    /// Records or committed offsets expire.
    Expiry,
    /// Compaction removes records. Only a compacted topic is affected.
    Compaction,
    /// The end of a topic's tiering deletes its records in the bucket. Only the topic's own settings
    /// do that, and never a default of the brokers (H-1).
    EndOfTiering,
    /// During a failure, the broker gives up acknowledged records to stay available.
    Failover,
    /// The controller elects a leader that lacks committed records. Its own default decides that. The
    /// brokers' defaults are not combined, because a dead broker's would then prevent the election.
    Election,
    /// A table loses files or snapshots.
    Table,
    /// The broker stops maintaining a table or writing dead letters. No record leaves the log.
    EndOfOutput,
}

/// Defines a change that can remove data.
pub(crate) const fn when(direction: Direction, kind: RemovalKind, effect: &'static str) -> Removal {
    Removal {
        direction,
        kind,
        effect,
    }
}

impl DataRemoval {
    /// Returns all changes that can remove data.
    pub const fn removals(self) -> &'static [Removal] {
        match self {
            Self::When(removals) => removals,
            Self::Never | Self::Deadline { .. } => &[],
        }
    }

    /// Returns the removals that a change from `old` to `new` allows. `None` is an unknown value, and
    /// counts as the worst one.
    pub fn of_change(self, old: Option<&str>, new: Option<&str>) -> impl Iterator<Item = Removal> {
        let removals = self.removals().iter().copied();
        removals.filter(move |removal| removal.direction.matches(old, new))
    }

    /// Returns the value that removes only what both values allow. It is `own`, unchanged, if that is
    /// safe enough, or if every change removes data.
    pub fn safer(self, own: &str, other: &str) -> String {
        if let Self::Deadline { .. } = self {
            let is_later = Direction::Falls.matches(Some(own), Some(other));
            return if is_later { other } else { own }.to_owned();
        }
        let removals = self.of_change(Some(other), Some(own));
        removals.fold(own.to_owned(), |value, removal| match removal.direction {
            Direction::Gains(gained) => {
                let shared = items(&value).filter(|item| !item.eq_ignore_ascii_case(gained));
                Vec::from_iter(shared).join(",")
            }
            Direction::Falls | Direction::Becomes(_) | Direction::Empties => other.to_owned(),
            Direction::Changes => value,
        })
    }

    /// Returns the definition for the broker setting from which a setting with this one inherits.
    pub(crate) const fn of_default(self) -> Self {
        match self.removals() {
            [only] if matches!(only.kind, RemovalKind::EndOfTiering) => Self::Never,
            _ => self,
        }
    }
}

impl Direction {
    /// Returns `true` if a change from `old` to `new` can have this direction. `None` is an unknown value.
    pub fn matches(self, old: Option<&str>, new: Option<&str>) -> bool {
        let old = old.map(str::trim);
        let new = new.map(str::trim);
        let starts =
            |holds: &dyn Fn(&str) -> bool| new.is_none_or(holds) && !old.is_some_and(holds);
        match self {
            Self::Falls => {
                new.and_then(limit).unwrap_or(i64::MIN) < old.and_then(limit).unwrap_or(i64::MAX)
            }
            Self::Becomes(word) => starts(&|value| value.eq_ignore_ascii_case(word)),
            Self::Gains(gained) => {
                starts(&|list| items(list).any(|item| item.eq_ignore_ascii_case(gained)))
            }
            Self::Empties => starts(&str::is_empty),
            Self::Changes => old.is_none() || old != new,
        }
    }
}

impl fmt::Display for Direction {
    /// Describes the change in Markdown.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Falls => f.write_str("a lower value"),
            Self::Becomes(word) => write!(f, "`{word}`"),
            Self::Gains(item) => write!(f, "adding `{item}`"),
            Self::Empties => f.write_str("an empty value"),
            Self::Changes => f.write_str("any other value"),
        }
    }
}

fn limit(text: &str) -> Option<i64> {
    let number = text.parse().ok()?;
    Some(if number == NO_LIMIT { i64::MAX } else { number })
}

fn items(list: &str) -> impl Iterator<Item = &str> {
    let items = list.split(',').map(str::trim);
    items.filter(|item| !item.is_empty())
}

#[cfg(test)]
mod tests {
    use super::Direction::{Becomes, Changes, Empties, Falls, Gains};
    use super::*;

    const fn removal(direction: Direction) -> Removal {
        when(direction, RemovalKind::Expiry, "")
    }

    #[test]
    fn only_one_direction_removes_data() {
        for (direction, safe, lossy) in [
            (Falls, "2", "1"),
            (Falls, "-1", "9000000000000"),
            (Falls, " 0 ", "-2"),
            (Becomes("false"), "true", " FALSE"),
            (Gains("compact"), "delete", "delete, compact"),
            (Gains("delete"), "", "delete"),
            (Empties, "dlq.a", " "),
        ] {
            let case = format!("{direction:?} from {safe:?} to {lossy:?}");
            assert!(direction.matches(Some(safe), Some(lossy)), "{case}");
            assert!(!direction.matches(Some(lossy), Some(safe)), "{case}");
            assert!(!direction.matches(Some(lossy), Some(lossy)), "{case}");
            // An unknown value counts as the worst one.
            assert!(direction.matches(Some(safe), None), "{case}");
            assert!(direction.matches(None, Some(lossy)), "{case}");
        }
        assert!(!Falls.matches(None, Some("-1")));
        assert!(!Falls.matches(Some("-1"), Some("9223372036854775807")));
        assert!(Changes.matches(Some("a"), Some("A")) && Changes.matches(None, None));
        assert!(!Changes.matches(Some("a"), Some("a ")));
    }

    // H-12
    #[test]
    fn the_safer_value_removes_only_what_both_allow() {
        const LIMIT: DataRemoval = DataRemoval::When(&[removal(Falls)]);
        const LIST: DataRemoval = DataRemoval::When(&[removal(Gains("a")), removal(Gains("b"))]);
        const DEADLINE: DataRemoval = DataRemoval::Deadline { not_before: "" };
        for (definition, one, other, expected) in [
            (LIMIT, "5", "7", "7"),
            (LIMIT, "5", "-1", "-1"),
            (LIST, "a, b", "b", "b"),
            (LIST, "a", "b", ""),
            (DEADLINE, "5", "7", "5"),
        ] {
            assert_eq!(definition.safer(one, other), expected);
            assert_eq!(definition.safer(other, one), expected);
        }
        assert_eq!(DataRemoval::Never.safer("5", "7"), "5");
        assert_eq!(DEADLINE.of_change(Some("7"), Some("5")).count(), 0);
    }
}
