//! Reads the options of a JAAS entry: `Module required name="value" …;`.

use std::collections::BTreeMap;

use strandline_config::{BrokerConfig, Secret};

use crate::sasl::error::SaslError;
use crate::sasl::mechanism::Mechanism;

/// The options of one entry. It has no `Debug`, because the values are passwords.
pub(super) struct Jaas {
    setting: String,
    pub(super) options: BTreeMap<String, String>,
}

impl Jaas {
    pub(super) fn load(
        config: &BrokerConfig,
        listener: &str,
        mechanism: Mechanism,
    ) -> Result<Self, SaslError> {
        let name = mechanism.name();
        let setting = format!("listener.name.{listener}.{name}.sasl.jaas.config");
        let text = config.sasl(listener, Some(name)).jaas_config;
        Self::of(setting.to_ascii_lowercase(), text.as_ref())
    }

    /// Parses the value of `setting`.
    pub(super) fn of(setting: String, text: Option<&Secret>) -> Result<Self, SaslError> {
        let mut jaas = Self {
            setting,
            options: BTreeMap::new(),
        };
        let options = parse(text.ok_or_else(|| jaas.error("is not set"))?.expose());
        jaas.options = options
            .ok_or_else(|| jaas.error("must have the form: Module required name=\"value\" …;"))?;
        Ok(jaas)
    }

    /// Returns the names and passwords in the options `user_<name>`.
    pub(super) fn users(&self) -> impl Iterator<Item = (&str, &str)> {
        let options = self.options.iter();
        options.filter_map(|(name, value)| Some((name.strip_prefix("user_")?, value.as_str())))
    }

    /// Returns the name and the password with which this node logs in.
    pub(super) fn own(&self) -> Result<(&str, &str), SaslError> {
        let get = |name| {
            self.options
                .get(name)
                .map(String::as_str)
                .filter(|value| !value.is_empty())
        };
        let own = get("username").zip(get("password"));
        own.ok_or_else(|| {
            self.error(
                "needs the options username and password, because this node logs in to other nodes",
            )
        })
    }

    pub(super) fn error(&self, problem: &'static str) -> SaslError {
        let setting = self.setting.clone();
        SaslError::Jaas { setting, problem }
    }
}

fn parse(text: &str) -> Option<BTreeMap<String, String>> {
    let mut rest = text.trim().strip_suffix(';')?;
    let _module = word(&mut rest)?;
    let flag = word(&mut rest)?.to_ascii_lowercase();
    ["required", "requisite", "sufficient", "optional"]
        .contains(&flag.as_str())
        .then_some(())?;
    options(&mut rest).filter(|_| rest.trim().is_empty())
}

/// Parses entries of the form `NAME option="value" …;`.
pub(super) fn parse_named(mut text: &str) -> Option<Vec<(String, BTreeMap<String, String>)>> {
    let mut all = Vec::new();
    while !text.trim().is_empty() {
        all.push((word(&mut text)?, options(&mut text)?));
        text = text.trim_start().strip_prefix(';')?;
    }
    Some(all)
}

/// Takes the options up to the end, or up to a semicolon.
fn options(rest: &mut &str) -> Option<BTreeMap<String, String>> {
    let mut options = BTreeMap::new();
    while rest.trim_start().starts_with(|c| c != ';') {
        let name = word(rest)?;
        *rest = rest.trim_start().strip_prefix('=')?;
        options.insert(name, word(rest)?);
    }
    Some(options)
}

/// Takes a bare or quoted word from the start of `rest`.
fn word(rest: &mut &str) -> Option<String> {
    let text = rest.trim_start();
    let Some(quote) = text.chars().next().filter(|c| matches!(c, '"' | '\'')) else {
        let end = text.find(|c: char| c.is_whitespace() || "=;\"'".contains(c));
        let word;
        (word, *rest) = text.split_at(end.unwrap_or(text.len()));
        return (!word.is_empty()).then(|| word.to_owned());
    };
    let mut chars = text[1..].chars();
    let mut word = String::new();
    loop {
        match chars.next()? {
            '\\' => word.push(chars.next()?),
            c if c == quote => break,
            c => word.push(c),
        }
    }
    *rest = chars.as_str();
    Some(word)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_may_be_bare_or_quoted() {
        let options = parse(r#"a.B required x=1 user_a-b = "p; \"q" y='é';"#).unwrap();
        assert!(options.values().eq(["p; \"q", "1", "é"]));
        for bad in [
            "",
            "a.B required x=1",
            "a.B x=1;",
            "a.B required x=\"1;",
            "a required; b required;",
        ] {
            assert!(parse(bad).is_none(), "{bad}");
        }
    }
}
