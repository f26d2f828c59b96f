//! The names of the `STRANDLINE_` variables, and of those that container platforms set.

use crate::suggestion::suggest;

pub(crate) const ENVIRONMENT_PREFIX: &str = "STRANDLINE_";

/// Returns the environment variable for a setting: the name in upper case, with `_` in place of `.`
/// and exactly one `STRANDLINE_` prefix.
pub fn environment_name(setting: &str) -> String {
    let bare = setting.strip_prefix("strandline.").unwrap_or(setting);
    format!(
        "{ENVIRONMENT_PREFIX}{}",
        bare.to_ascii_uppercase().replace('.', "_")
    )
}

/// Returns `true` for variables that Kubernetes or Docker links inject for a service whose name
/// starts with `strandline` or `kafka`. Examples are `STRANDLINE_SERVICE_HOST` and
/// `STRANDLINE_HTTP_PORT_9644_TCP_ADDR`. The user did not set them and cannot remove them.
pub(crate) fn is_platform_variable(variable: &str) -> bool {
    let words: Vec<&str> = variable.split('_').collect();
    let is_port = |word: &str| !word.is_empty() && word.bytes().all(|b| b.is_ascii_digit());
    let is_link = |at: usize| match &words[at..] {
        ["SERVICE", "HOST"] | ["PORT"] | ["SERVICE", "PORT", ..] => true,
        // Match only directly after the prefix, because some setting names also end in `NAME`.
        ["ENV", _, ..] | ["NAME"] => at == 1,
        ["PORT", port, "TCP" | "UDP" | "SCTP", rest @ ..] => {
            is_port(port) && matches!(rest, [] | ["PROTO" | "PORT" | "ADDR"])
        }
        _ => false,
    };
    (1..words.len()).any(is_link)
}

pub(crate) fn nearest_variable<'a>(
    variable: &str,
    known: impl Iterator<Item = &'a String>,
) -> Option<String> {
    let bare = |text: &str| {
        text.to_ascii_lowercase()
            .split_off(ENVIRONMENT_PREFIX.len())
    };
    let known: Vec<String> = known.map(|name| bare(name)).collect();
    suggest(&bare(variable), known.iter().map(String::as_str))
        .map(|name| format!("{ENVIRONMENT_PREFIX}{}", name.to_ascii_uppercase()))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::broker::names::known_names;

    #[test]
    fn every_environment_name_means_one_setting() {
        let mut seen = BTreeSet::new();
        for name in known_names() {
            assert!(seen.insert(environment_name(name)), "{name}");
            assert!(!name.contains('_'), "{name}");
        }
        assert!(seen.len() > 400);
    }

    #[test]
    fn platform_variables_are_distinguished_from_typos() {
        for variable in [
            "STRANDLINE_SERVICE_HOST",
            "STRANDLINE_SERVICE_PORT",
            "STRANDLINE_SERVICE_PORT_KAFKA",
            "STRANDLINE_PORT",
            "STRANDLINE_PORT_9092_TCP",
            "STRANDLINE_PORT_9092_TCP_PROTO",
            "STRANDLINE_PORT_9092_TCP_PORT",
            "STRANDLINE_0_PORT_9092_TCP_ADDR",
            "STRANDLINE_HEADLESS_SERVICE_HOST",
            "STRANDLINE_NAME",
            "STRANDLINE_ENV_VERSION",
        ] {
            assert!(is_platform_variable(variable), "{variable}");
        }
        for not in [
            "STRANDLINE_",
            "STRANDLINE_HOST",
            "STRANDLINE_SERVICE",
            "STRANDLINE_ENV",
            "STRANDLINE_NO_SUCH_NAME",
            "STRANDLINE_X_ENV_Y",
            "STRANDLINE_PORT_9092",
            "STRANDLINE_PORT__TCP",
            "STRANDLINE_PORT_X_TCP",
            "STRANDLINE_PORT_9092_TCP_HOST",
            "STRANDLINE_NUM_PARTITION",
        ] {
            assert!(!is_platform_variable(not), "{not}");
        }
    }
}
