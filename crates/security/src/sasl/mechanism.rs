//! The supported SASL mechanisms, and the GS2 header that SCRAM and OAUTHBEARER share.

use strandline_types::ScramMechanism;

use crate::sasl::error::LoginError;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Mechanism {
    Plain,
    Scram(ScramMechanism),
    OAuthBearer,
}

impl Mechanism {
    pub(super) fn parse(name: &str) -> Option<Self> {
        let scram = ScramMechanism::ALL.map(Self::Scram);
        let mut all = [Self::Plain, Self::OAuthBearer].into_iter().chain(scram);
        all.find(|mechanism| mechanism.name() == name)
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Plain => "PLAIN",
            Self::Scram(scram) => scram.name(),
            Self::OAuthBearer => "OAUTHBEARER",
        }
    }
}

/// Splits a first message into the authorization id, which may be empty, and the text after the
/// header. Channel binding is not supported.
pub(super) fn split_header(message: &str) -> Result<(String, &str), LoginError> {
    let parts = message
        .strip_prefix("n,")
        .and_then(|rest| rest.split_once(','));
    let (id, rest) = parts.ok_or(LoginError::Malformed)?;
    let id = id.strip_prefix("a=").or(id.is_empty().then_some(id));
    Ok((unescape(id.ok_or(LoginError::Malformed)?)?, rest))
}

pub(super) fn escape(name: &str) -> String {
    name.replace('=', "=3D").replace(',', "=2C")
}

pub(super) fn unescape(text: &str) -> Result<String, LoginError> {
    let name = text.replace("=2C", ",").replace("=3D", "=");
    (escape(&name) == text)
        .then_some(name)
        .ok_or(LoginError::Malformed)
}
