//! Hides secrets in the values that errors and DescribeConfigs show.

pub(crate) const HIDDEN: &str = "[hidden]";

/// Hides the user, the password and the query if the setting is a URL. The value may be invalid.
pub(crate) fn hide_in_url(name: &str, value: &str) -> String {
    let is_url = name.ends_with(".url") || name.ends_with(".endpoint");
    if !is_url || value.starts_with("file:") {
        return value.to_owned();
    }
    let is_scheme = |text: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric());
    let start = value.find("://").filter(|at| is_scheme(&value[..*at]));
    let (scheme, rest) = value.split_at(start.map_or(0, |at| at + 3));
    // A password may contain `/`, `?` or `@`, and a query may contain `@`.
    let end = rest.find('?').unwrap_or(rest.len());
    let query = if end < rest.len() { "?[hidden]" } else { "" };
    match rest.rfind('@') {
        Some(at) if at > end => format!("{scheme}{HIDDEN}"),
        Some(at) => format!("{scheme}{HIDDEN}{}{query}", &rest[at..end]),
        None => format!("{scheme}{}{query}", &rest[..end]),
    }
}

/// Hides the value of a setting whose type is unknown, if its name suggests a secret.
pub(crate) fn hide_unknown(name: &str, value: &str) -> String {
    let words = [
        "password",
        "passphrase",
        "secret",
        "key",
        "jaas",
        "token",
        "config.",
    ];
    match words.iter().any(|word| name.contains(word)) {
        true => HIDDEN.to_owned(),
        false => hide_in_url(name, value),
    }
}
