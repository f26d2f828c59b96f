//! Creates the target of a copy, and checks that it keeps the copies as they are. Rules: SE-38.

use strandline_client::{Client, Error, Result, Router};
use strandline_config::units::spell_duration;
use strandline_wire::ErrorCode;

use crate::admin::manage::creation::{self, Shape};
use crate::admin::records::copy::options::CopyOptions;
use crate::admin::records::topic_settings::{COMPACTION_LAG, Settings};
use crate::admin::user_text::note;
use crate::progress::count;

const INHERITED: [&str; 2] = ["cleanup.policy", "max.message.bytes"];
/// Without these, a compacted target could drop records that the source keeps.
const INHERITED_IF_COMPACTED: [&str; 2] = [COMPACTION_LAG, "delete.retention.ms"];
const FIXED: [(&str, &str); 3] = [
    ("message.timestamp.type", "CreateTime"),
    ("retention.ms", "-1"),
    ("retention.bytes", "-1"),
];
const MAX_AGE: &str = "message.timestamp.before.max.ms";
/// Kafka has these from 3.6.
const TIME_LIMITS: [&str; 2] = [MAX_AGE, "message.timestamp.after.max.ms"];

/// The age beyond which the target would reject a copy, or could delete it at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct AgeLimit {
    pub(super) setting: &'static str,
    pub(super) ms: i64,
}

/// What an existing target does to the copies.
#[derive(Debug, Default)]
struct Effects {
    notices: Vec<String>,
    age_limit: Option<AgeLimit>,
}

/// Creates the target unless it exists.
pub(super) async fn create(source: &Router, target: &Router, options: &CopyOptions) -> Result<()> {
    let name = &options.target;
    let own = Settings::read(source, &options.source)
        .await
        .map_err(|error| {
            Error::Refused(format!(
                "cannot read the settings for the new topic {name}, so create it first: {error}"
            ))
        })?;
    let leaders = source.retry(async || source.leaders(&options.source).await);
    let partitions = leaders.await?.len();
    let inherited = INHERITED
        .iter()
        .chain(INHERITED_IF_COMPACTED.iter().filter(|_| own.is_compacted()))
        .filter_map(|name| Some((*name, own.get(name)?)));
    let pair = |(name, value): (&str, &str)| (name.to_owned(), value.to_owned());
    let mut shape = Shape {
        partitions: Some(partitions as i32),
        replicas: options.replication_factor,
        settings: inherited.chain(FIXED).map(pair).collect(),
    };
    let unlimited = TIME_LIMITS.map(|name| (name.to_owned(), i64::MAX.to_string()));
    shape.settings.extend(unlimited);
    let is_new = match creation::create_if_absent(target, name, &shape).await {
        Err(error) if error.code() == Some(ErrorCode::InvalidConfig) => {
            let settings = &mut shape.settings;
            settings.retain(|(name, _)| !TIME_LIMITS.contains(&name.as_str()));
            creation::create_if_absent(target, name, &shape).await?
        }
        result => result?,
    };
    if is_new {
        let partitions = count(partitions as u64, "partition");
        note(&format!(
            "created topic {name} with {partitions} and unlimited retention"
        ));
    }
    Ok(())
}

/// Refuses a target that would change the copies, and prints what else it does to them.
pub(super) async fn check_settings(
    source: &Settings,
    target: &Router,
    options: &CopyOptions,
) -> Result<Option<AgeLimit>> {
    let name = &options.target;
    let settings = match Settings::read(target, name).await {
        Err(error) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => {
            note(&format!(
                "cannot check that the target keeps the copies and their timestamps: {error}"
            ));
            return Ok(None);
        }
        result => result?,
    };
    let effects = effects(&settings, source, options.retime)
        .map_err(|why| Error::Refused(format!("topic {name} {why}")))?;
    for notice in effects.notices {
        note(&format!("topic {name} {notice}"));
    }
    Ok(effects.age_limit)
}

fn effects(
    target: &Settings,
    source: &Settings,
    is_retimed: bool,
) -> std::result::Result<Effects, &'static str> {
    if target.get("message.timestamp.type") == Some("LogAppendTime") && !is_retimed {
        return Err(
            "has message.timestamp.type=LogAppendTime, which would replace the timestamps: set it to CreateTime, or add --retime",
        );
    }
    let mut notices = Vec::new();
    let retention = |name| target.limit(name).filter(|_| target.has_policy("delete"));
    if let Some(ms) = retention("retention.ms") {
        let age = spell_duration(ms);
        notices.push(format!(
            "deletes copies that are older than {age} (retention.ms)"
        ));
    }
    if let Some(bytes) = retention("retention.bytes") {
        notices.push(format!(
            "deletes the oldest copies beyond {bytes} bytes in a partition (retention.bytes)"
        ));
    }
    if target.is_compacted() && !source.is_compacted() {
        notices.push("is compacted, so it keeps only the last copy of each key".to_owned());
    }
    let limits = [
        ("retention.ms", retention("retention.ms")),
        (MAX_AGE, target.limit(MAX_AGE)),
    ];
    let limits = limits
        .into_iter()
        .filter_map(|(setting, ms)| Some(AgeLimit { setting, ms: ms? }));
    Ok(Effects {
        notices,
        age_limit: limits.min_by_key(|limit| limit.ms).filter(|_| !is_retimed),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn effects(text: &str, is_retimed: bool) -> std::result::Result<Effects, &'static str> {
        let pairs = text.split(' ').filter_map(|pair| pair.split_once('='));
        let settings = Settings(
            pairs
                .map(|(name, value)| (name.into(), value.into()))
                .collect(),
        );
        super::effects(&settings, &Settings::default(), is_retimed)
    }

    #[test]
    fn append_time_needs_retime() {
        assert!(effects("message.timestamp.type=LogAppendTime", false).is_err());
        assert!(effects("message.timestamp.type=LogAppendTime", true).is_ok());
    }

    #[test]
    fn the_lowest_limit_that_applies_bounds_the_age() {
        let limit = |text, is_retimed| Some(effects(text, is_retimed).unwrap().age_limit?.ms);
        let both = "cleanup.policy=delete retention.ms=5 message.timestamp.before.max.ms=9";
        assert_eq!(limit(both, false), Some(5));
        assert_eq!(limit(both, true), None);
        assert_eq!(limit("cleanup.policy=compact retention.ms=5", false), None);
        assert_eq!(limit("cleanup.policy=delete retention.ms=-1", false), None);
    }
}
