//! Finds the settings of topics and groups that will differ here. It does no I/O. Rules: I-6.

use strandline_calls::import::{Finding, Subject};
use strandline_config::{ConfigEntry, ConfigErrors, group_settings};
use strandline_wire::messages::describe_configs_response::DescribeConfigsResourceResult as Described;

use crate::manage::settings::{OLD_DIFFERENCE, Settings};

/// The `config_source` of a value that no operator has set.
const DEFAULT: i8 = 5;
/// The `config_source` of a group's own setting.
const OF_GROUP: i8 = 8;
const UNKNOWN: &str = "Strandline has no such setting";

/// Compares the values that an operator has set on the topic or on the source's brokers. `ours` has
/// the effective settings of the copy.
pub(super) fn of_topic(
    topic: &str,
    theirs: &[Described],
    copied: &Settings,
    ours: &[ConfigEntry],
) -> Vec<Finding> {
    let chosen = theirs
        .iter()
        .filter(|setting| setting.config_source != DEFAULT && &*setting.name != OLD_DIFFERENCE);
    let each = chosen.filter_map(|setting| {
        let own = ours.iter().find(|own| own.name == *setting.name);
        let reason = match own.map(|own| own.value.as_deref()) {
            None => UNKNOWN.to_owned(),
            Some(value) if value == setting.value.as_deref() => return None,
            Some(value) => {
                let value = value.filter(|value| !value.is_empty()).unwrap_or("empty");
                match copied.contains_key(&*setting.name) {
                    true => format!("it is {value} here"),
                    false => format!("it is not copied, and is {value} here"),
                }
            }
        };
        Some(Finding::about(Subject::TopicSettings, topic, reason).with_detail(spell(setting)))
    });
    each.collect()
}

/// Compares a group's own settings. `validate` applies this cluster's limits.
pub(super) fn of_group(
    group: &str,
    theirs: &[Described],
    ours: &Settings,
    validate: impl Fn(&Settings) -> Result<(), ConfigErrors>,
) -> Vec<Finding> {
    let is_known = |name: &str| group_settings().any(|known| known.name == name);
    let chosen = theirs
        .iter()
        .filter(|setting| setting.config_source == OF_GROUP);
    let values = chosen
        .clone()
        .filter(|setting| is_known(&setting.name))
        .filter_map(|setting| {
            Some((
                setting.name.to_string(),
                setting.value.as_ref()?.to_string(),
            ))
        });
    // Some limits depend on the group's other settings.
    let known_reason = match validate(&values.collect()) {
        Ok(()) => {
            "group settings are not copied: set them with 'strandline configs set'".to_owned()
        }
        Err(errors) => {
            let why = Vec::from_iter(errors.0.iter().map(ToString::to_string)).join("; ");
            format!("this cluster would refuse the group's settings: {why}")
        }
    };
    let different = chosen.filter(|setting| {
        let own = ours.get(&*setting.name);
        own.is_none_or(|own| Some(own.as_str()) != setting.value.as_deref())
    });
    let each = different.map(|setting| {
        let reason = match is_known(&setting.name) {
            true => &known_reason,
            false => UNKNOWN,
        };
        Finding::about(Subject::GroupSettings, group, reason).with_detail(spell(setting))
    });
    each.collect()
}

fn spell(setting: &Described) -> String {
    match setting.value.as_ref().filter(|_| !setting.is_sensitive) {
        Some(value) => format!("{}={value}", setting.name),
        None => setting.name.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use strandline_client::string;
    use strandline_config::{TopicKind, describe_topic, testing, validate_group};

    use super::*;

    const OF_TOPIC: i8 = 1;
    const OF_BROKER: i8 = 4;

    fn described(text: &str, config_source: i8) -> [Described; 1] {
        let (name, value) = text.split_once('=').unwrap();
        [Described::default()
            .with_name(string(name))
            .with_value(Some(string(value)))
            .with_config_source(config_source)]
    }

    // I-6
    #[test]
    fn a_chosen_topic_setting_is_named_if_it_differs_here() {
        let copied = Settings::from([("segment.bytes".to_owned(), "1048576".to_owned())]);
        let ours = describe_topic(
            &copied,
            &testing::broker_config(["node.id=1"]).unwrap(),
            TopicKind::User,
            None,
        );
        let reason = |text, origin| {
            let found = of_topic("orders", &described(text, origin), &copied, &ours).pop()?;
            assert_eq!(found.detail.as_deref(), Some(text));
            Some(found.reason)
        };
        assert_eq!(reason("segment.bytes=1048576", OF_TOPIC), None);
        assert_eq!(reason("preallocate=false", OF_TOPIC), None);
        assert_eq!(reason("message.format.version=3.0-IV1", DEFAULT), None);
        assert_eq!(
            reason("segment.bytes=1000", OF_TOPIC).unwrap(),
            "it is 1048576 here"
        );
        assert_eq!(
            reason("unclean.leader.election.enable=true", OF_BROKER).unwrap(),
            "it is not copied, and is false here"
        );
        assert_eq!(
            reason("confluent.value.schema.validation=true", OF_TOPIC).unwrap(),
            UNKNOWN
        );
    }

    #[test]
    fn a_group_setting_is_named_unless_the_group_has_it_here() {
        let broker = testing::broker_config(["node.id=1"]).unwrap();
        let validate = |all: &_| validate_group(all, &broker.consumer_groups, &broker.share_groups);
        let ours = Settings::from([("consumer.session.timeout.ms".to_owned(), "50000".to_owned())]);
        let reason = |text, origin| {
            let found = of_group("billing", &described(text, origin), &ours, validate);
            found.first().map(|setting| setting.reason.clone())
        };
        assert_eq!(reason("consumer.session.timeout.ms=50000", OF_GROUP), None);
        assert_eq!(reason("consumer.session.timeout.ms=45000", DEFAULT), None);
        assert!(
            reason("consumer.session.timeout.ms=55000", OF_GROUP)
                .unwrap()
                .contains("not copied")
        );
        assert!(
            reason("consumer.session.timeout.ms=900000", OF_GROUP)
                .unwrap()
                .contains("refuse")
        );
        assert_eq!(
            reason("streams.num.standby.replicas=1", OF_GROUP).unwrap(),
            UNKNOWN
        );
    }
}
