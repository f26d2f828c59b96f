//! Rejects the requests that another web site makes through a user's browser.
//!
//! The check of `Host` stops DNS rebinding, which needs a name. The check of `Origin` stops
//! cross-site requests, also from another port of the same host.

use std::net::IpAddr;

use axum::http::uri::Authority;
use axum::http::{HeaderMap, header};
use strandline_config::BrokerConfig;

use crate::error::{ErrorKind, Result};

pub(crate) fn check_host(headers: &HeaderMap, config: &BrokerConfig) -> Result<()> {
    let host =
        host_of(text(headers, header::HOST.as_str()).unwrap_or_default()).unwrap_or_default();
    let kafka = config
        .listeners
        .iter()
        .chain(&config.advertised_listeners)
        .map(|listener| &listener.address);
    let mut own = kafka
        .chain(&config.http_listener)
        .filter(|address| !address.host.is_empty());
    let mut listed = config.strandline.console_hosts.iter();
    if host == "localhost"
        || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
        || own.any(|address| address.host.eq_ignore_ascii_case(&host))
        || listed.any(|url| host_of(authority(url)).as_ref() == Some(&host))
    {
        return Ok(());
    }
    Err(ErrorKind::Denied.with(format!(
        "the Host '{host}' is not a name of this broker: add it to strandline.console.hosts"
    )))
}

pub(crate) fn check_origin(headers: &HeaderMap, config: &BrokerConfig) -> Result<()> {
    let is_own = |origin: &str| {
        let scheme = origin.split_once("://").map(|parts| parts.0);
        // A proxy may end TLS, and may replace the `Host`.
        let listed = config
            .strandline
            .console_hosts
            .iter()
            .map(|url| authority(url));
        let mut own = listed.chain(text(headers, header::HOST.as_str()));
        (scheme == Some("https") || scheme == Some("http") && !config.has_https())
            && own.any(|host| host.eq_ignore_ascii_case(authority(origin)))
    };
    // Browsers send no `Origin` for links and images.
    let site = text(headers, "sec-fetch-site");
    if text(headers, header::ORIGIN.as_str()).is_none_or(is_own)
        && matches!(site, None | Some("same-origin" | "none"))
    {
        return Ok(());
    }
    Err(ErrorKind::Denied.with("the request's Origin is another site. If a proxy changes the Host, add the public host and port to strandline.console.hosts"))
}

/// Returns a header's value, which is empty unless it is ASCII.
pub(crate) fn text<'h>(headers: &'h HeaderMap, name: &str) -> Option<&'h str> {
    headers
        .get(name)
        .map(|value| value.to_str().unwrap_or_default())
}

fn authority(url: &str) -> &str {
    url.split_once("://")
        .map_or(url, |parts| parts.1)
        .trim_end_matches('/')
}

fn host_of(authority: &str) -> Option<String> {
    let parsed = authority
        .parse::<Authority>()
        .ok()
        .filter(|_| !authority.contains('@'))?;
    Some(parsed.host().to_ascii_lowercase())
}
