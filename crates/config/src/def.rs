//! The definition of a setting: name, type, default, allowed values, and whether a change removes data.
//!
//! Parsing, validation, DescribeConfigs, synonyms and the reference page all use this definition.
//! Rules: D-34, D-35, D-36.

use crate::data_removal::{DataRemoval, Removal};
use crate::value::{ConfigType, Value, parse_typed};

/// The default value of a setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DefaultValue {
    /// No value.
    Null,
    /// A fixed text, parsed like a configured value.
    Text(&'static str),
    /// Computed at startup from the machine or from other settings. The text describes how.
    Derived(&'static str),
}

/// Restricts the values of a setting beyond its type.
#[derive(Debug, Clone, Copy)]
pub enum Allowed {
    /// Every value of the type.
    Any,
    /// Integers from `min` to `max`, both inclusive.
    Range {
        /// Minimum, inclusive.
        min: i64,
        /// Maximum, inclusive.
        max: i64,
    },
    /// Numbers from `min` to `max`, both inclusive.
    Fraction {
        /// Minimum, inclusive.
        min: f64,
        /// Maximum, inclusive.
        max: f64,
    },
    /// One of these words.
    OneOf(&'static [&'static str]),
    /// A list of these words.
    ListOf(&'static [&'static str]),
    /// Values that the function accepts. The text describes them.
    Check(&'static str, fn(&str) -> bool),
}

/// A broker setting that a topic setting inherits from, with a unit conversion (D-34).
#[derive(Debug, Clone, Copy)]
pub struct Synonym {
    /// Name of the broker setting.
    pub name: &'static str,
    /// Factor that converts the broker's value to the topic's unit (60,000 for minutes to ms).
    pub multiplier: i64,
}

/// Where a setting applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// The broker, or all brokers.
    Broker,
    /// One topic.
    Topic,
}

/// The definition of a setting.
#[derive(Debug, Clone, Copy)]
pub struct Setting {
    /// Kafka's exact name, or a name that starts with `strandline.`.
    pub name: &'static str,
    /// Type of its values.
    pub config_type: ConfigType,
    /// Default value.
    pub default: DefaultValue,
    /// Kafka's default, if Strandline deliberately uses a different one.
    pub kafka_default: Option<&'static str>,
    /// Allowed values.
    pub allowed: Allowed,
    /// Whether the setting can be changed at runtime. Only for broker settings.
    pub dynamic: bool,
    /// The broker settings to inherit from, in Kafka's order (D-34). Only for topic settings.
    pub synonyms: &'static [Synonym],
    /// The topic or group setting that inherits this one. Only for broker settings.
    pub inherited_by: Option<&'static Setting>,
    /// Which changes of the value can remove data.
    pub data_removal: DataRemoval,
    /// Description for users, including the unit.
    pub doc: &'static str,
}

/// A definition that does not yet say whether a change can remove data.
///
/// No table accepts it. It becomes a [`Setting`] through [`keeps_data`](Self::keeps_data),
/// [`removes_data`](Self::removes_data), [`deadline`](Self::deadline) or
/// [`default_of`](Self::default_of).
#[derive(Debug, Clone, Copy)]
pub(crate) struct SettingBuilder {
    setting: Setting,
}

const fn setting(
    name: &'static str,
    config_type: ConfigType,
    default: DefaultValue,
) -> SettingBuilder {
    let setting = Setting {
        name,
        config_type,
        default,
        kafka_default: None,
        allowed: Allowed::Any,
        dynamic: false,
        synonyms: &[],
        inherited_by: None,
        data_removal: DataRemoval::Never,
        doc: "",
    };
    SettingBuilder { setting }
}

/// Defines a BOOLEAN setting.
pub(crate) const fn boolean(name: &'static str, default: &'static str) -> SettingBuilder {
    setting(name, ConfigType::Boolean, DefaultValue::Text(default))
}

/// Defines an INT setting.
pub(crate) const fn int(name: &'static str, default: &'static str) -> SettingBuilder {
    setting(name, ConfigType::Int, DefaultValue::Text(default))
}

/// Defines a SHORT setting.
pub(crate) const fn short(name: &'static str, default: &'static str) -> SettingBuilder {
    setting(name, ConfigType::Short, DefaultValue::Text(default))
}

/// Defines a LONG setting.
pub(crate) const fn long(name: &'static str, default: &'static str) -> SettingBuilder {
    setting(name, ConfigType::Long, DefaultValue::Text(default))
}

/// Defines a DOUBLE setting between two bounds, both inclusive.
pub(crate) const fn fraction(
    name: &'static str,
    default: &'static str,
    min: f64,
    max: f64,
) -> SettingBuilder {
    setting(name, ConfigType::Double, DefaultValue::Text(default))
        .allow(Allowed::Fraction { min, max })
}

/// Defines a STRING setting.
pub(crate) const fn string(name: &'static str, default: &'static str) -> SettingBuilder {
    setting(name, ConfigType::String, DefaultValue::Text(default))
}

/// Defines a STRING setting that takes one of a few words.
pub(crate) const fn one_of(
    name: &'static str,
    default: &'static str,
    words: &'static [&'static str],
) -> SettingBuilder {
    string(name, default).allow(Allowed::OneOf(words))
}

/// Defines a LIST setting.
pub(crate) const fn list(name: &'static str, default: &'static str) -> SettingBuilder {
    setting(name, ConfigType::List, DefaultValue::Text(default))
}

/// Defines a setting without a default.
pub(crate) const fn optional(name: &'static str, config_type: ConfigType) -> SettingBuilder {
    setting(name, config_type, DefaultValue::Null)
}

/// Defines a setting whose default is computed at start.
pub(crate) const fn derived(
    name: &'static str,
    config_type: ConfigType,
    how: &'static str,
) -> SettingBuilder {
    setting(name, config_type, DefaultValue::Derived(how))
}

/// Names a broker setting that is inherited without a conversion.
pub(crate) const fn same(name: &'static str) -> Synonym {
    Synonym {
        name,
        multiplier: 1,
    }
}

impl Synonym {
    /// Converts a value of the broker setting to the topic's unit. Leaves -1 (no limit) unchanged.
    pub fn convert(self, text: &str) -> String {
        match text.trim().parse::<i64>() {
            Ok(number) if self.multiplier != 1 && number >= 0 => {
                number.saturating_mul(self.multiplier).to_string()
            }
            _ => text.to_owned(),
        }
    }
}

impl SettingBuilder {
    const fn allow(mut self, allowed: Allowed) -> Self {
        self.setting.allowed = allowed;
        self
    }

    pub(crate) const fn at_least(self, min: i64) -> Self {
        self.allow(Allowed::Range { min, max: i64::MAX })
    }

    pub(crate) const fn between(self, min: i64, max: i64) -> Self {
        self.allow(Allowed::Range { min, max })
    }

    pub(crate) const fn list_of(self, words: &'static [&'static str]) -> Self {
        self.allow(Allowed::ListOf(words))
    }

    pub(crate) const fn check(self, text: &'static str, accepts: fn(&str) -> bool) -> Self {
        self.allow(Allowed::Check(text, accepts))
    }

    pub(crate) const fn dynamic(mut self) -> Self {
        self.setting.dynamic = true;
        self
    }

    pub(crate) const fn unlike_kafka(mut self, kafka_default: &'static str) -> Self {
        self.setting.kafka_default = Some(kafka_default);
        self
    }

    pub(crate) const fn inherits(mut self, synonyms: &'static [Synonym]) -> Self {
        self.setting.synonyms = synonyms;
        self
    }

    /// Ends the definition of a setting whose changes remove no data.
    pub(crate) const fn keeps_data(self) -> Setting {
        self.build(DataRemoval::Never)
    }

    /// Ends the definition with the changes that can remove data.
    pub(crate) const fn removes_data(self, removals: &'static [Removal]) -> Setting {
        self.build(DataRemoval::When(removals))
    }

    /// Ends the definition of a [`DataRemoval::Deadline`].
    pub(crate) const fn deadline(self, not_before: &'static str) -> Setting {
        self.build(DataRemoval::Deadline { not_before })
    }

    /// Ends the definition of a broker setting that one of `heirs` inherits. That one says which changes
    /// remove data.
    pub(crate) const fn default_of(mut self, mut heirs: &'static [Setting]) -> Setting {
        while let [heir, others @ ..] = heirs {
            if heir.inherits_from(self.setting.name) {
                self.setting.inherited_by = Some(heir);
                return self.build(heir.data_removal.of_default());
            }
            heirs = others;
        }
        panic!("no setting in this table inherits the default")
    }

    const fn build(mut self, data_removal: DataRemoval) -> Setting {
        self.setting.data_removal = data_removal;
        self.setting
    }
}

/// Fails the compilation if one of `heirs` inherits a setting in `defaults` that does not take its
/// definition from that heir.
pub(crate) const fn assert_defaults_follow(mut defaults: &[Setting], heirs: &[Setting]) {
    while let [default, other_defaults @ ..] = defaults {
        let mut unchecked = heirs;
        while let [heir, other_heirs @ ..] = unchecked {
            if heir.inherits_from(default.name) {
                assert!(
                    matches!(default.inherited_by, Some(own) if is_same(own.name, heir.name)),
                    "end the row of an inherited default with default_of(), and inherit it only once"
                );
            }
            unchecked = other_heirs;
        }
        defaults = other_defaults;
    }
}

/// `==` is not available at compile time.
const fn is_same(one: &str, other: &str) -> bool {
    one.eq_ignore_ascii_case(other)
}

impl Setting {
    const fn inherits_from(&self, name: &str) -> bool {
        let mut synonyms = self.synonyms;
        while let [synonym, others @ ..] = synonyms {
            if is_same(synonym.name, name) {
                return true;
            }
            synonyms = others;
        }
        false
    }

    pub(crate) const fn doc(mut self, doc: &'static str) -> Self {
        self.doc = doc;
        self
    }

    /// Returns the first broker setting that this one inherits. It has the same unit.
    pub fn default_name(&self) -> Option<&'static str> {
        self.synonyms.first().map(|synonym| synonym.name)
    }

    /// Returns `true` if the setting does not exist in Kafka.
    pub fn is_strandline_only(&self) -> bool {
        self.name.starts_with("strandline.")
    }

    /// Parses a value. The error describes the allowed values.
    pub fn parse(&self, text: &str) -> Result<Value, String> {
        let value = parse_typed(self.config_type, text).ok_or_else(|| self.allowed_text())?;
        let accepted = match (&self.allowed, &value) {
            (Allowed::Any, _) => true,
            (Allowed::Range { min, max }, Value::Integer(n)) => (min..=max).contains(&n),
            (Allowed::Fraction { min, max }, Value::Double(n)) => (min..=max).contains(&n),
            (Allowed::OneOf(words), Value::Text(word)) => words.contains(&word.as_str()),
            (Allowed::ListOf(words), Value::List(items)) => {
                items.iter().all(|item| words.contains(&item.as_str()))
            }
            (Allowed::Check(_, accepts), _) => accepts(text.trim()),
            _ => false,
        };
        if accepted {
            Ok(value)
        } else {
            Err(self.allowed_text())
        }
    }

    /// Describes the allowed values for users, for example "INT, 1 or more".
    pub fn allowed_text(&self) -> String {
        let kind = self.config_type.name();
        match self.allowed {
            Allowed::Any => match self.config_type {
                ConfigType::Boolean => "BOOLEAN, true or false".to_owned(),
                _ => kind.to_owned(),
            },
            Allowed::Range { min, max: i64::MAX } => format!("{kind}, {min} or more"),
            Allowed::Range { min, max } => format!("{kind}, {min} to {max}"),
            Allowed::Fraction { min, max: f64::MAX } => format!("{kind}, {min} or more"),
            Allowed::Fraction { min, max } => format!("{kind}, {min} to {max}"),
            Allowed::OneOf(words) => format!("one of {}", words.join(", ")),
            Allowed::ListOf(words) => format!("LIST of {}", words.join(", ")),
            Allowed::Check(text, _) => text.to_owned(),
        }
    }

    /// Returns the built-in default as text, unless it is computed.
    pub fn default_text(&self) -> Option<&'static str> {
        match self.default {
            DefaultValue::Text(text) => Some(text),
            DefaultValue::Null | DefaultValue::Derived(_) => None,
        }
    }
}
