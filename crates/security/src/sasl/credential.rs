//! What a command or an import logs in with, and the logins that the brokers' settings define.

use std::collections::BTreeMap;

use strandline_config::{ClientConfig, Secret};

use crate::sasl::client::NodeLogin;
use crate::sasl::jaas::{self, Jaas};
use crate::sasl::mechanism::Mechanism;

/// The name of Amazon MSK's mechanism.
pub const AWS_MSK_IAM: &str = "AWS_MSK_IAM";
const LOGINS: &str = "strandline.import.logins";
const TOKEN_URL: &str = "tokenEndpointUrl";

type Options = BTreeMap<String, String>;

/// A client's proof of its identity.
#[derive(Debug)]
pub enum Credential {
    /// PLAIN or SCRAM.
    Password(NodeLogin),
    /// OAUTHBEARER, with the SASL extensions.
    Bearer(TokenSource, Vec<(String, String)>),
    /// `AWS_MSK_IAM` with this process's identity.
    AwsIdentity,
}

/// Where an OAuth token comes from.
#[derive(Debug)]
pub enum TokenSource {
    /// The settings have it.
    Fixed(Secret),
    /// The file at this path has it.
    File(String),
    /// A server grants it for the client's credentials.
    Endpoint {
        /// It may contain a secret.
        url: Secret,
        /// The client's id.
        client_id: String,
        /// The client's secret.
        client_secret: Secret,
        /// The scope to ask for.
        scope: Option<String>,
    },
}

/// An entry of `strandline.import.logins`.
#[derive(Debug)]
pub struct NamedLogin {
    /// The secret.
    pub credential: Credential,
    /// The addresses that it may go to.
    pub sources: Addresses,
    /// Whether it may go there without TLS.
    pub allows_plaintext: bool,
}

/// Addresses as `HOST:PORT`. `*.` stands for any subdomains, and `*` for any port.
#[derive(Debug, Clone)]
pub struct Addresses(Vec<(String, String)>);

impl Credential {
    /// Reads the login in a client's settings.
    ///
    /// # Errors
    /// Fails if it is incomplete. The message contains no secret.
    pub fn of_client(config: &ClientConfig) -> Result<Self, String> {
        let is_password = Mechanism::parse(&config.sasl_mechanism)
            .is_some_and(|mechanism| mechanism != Mechanism::OAuthBearer);
        let mut options = match config.jaas_config.is_some() || is_password {
            true => {
                Jaas::of("sasl.jaas.config".to_owned(), config.jaas_config.as_ref())
                    .map_err(|error| error.to_string())?
                    .options
            }
            false => Options::new(),
        };
        let own = config.oauth.iter();
        options.extend(own.map(|(name, value)| ((*name).to_owned(), value.expose().to_owned())));
        Self::of(&config.sasl_mechanism, &options, "sasl.jaas.config")
    }

    fn of(mechanism: &str, options: &Options, place: &str) -> Result<Self, String> {
        let get = |name: &str| options.get(name).filter(|value| !value.is_empty()).cloned();
        match Mechanism::parse(mechanism) {
            Some(Mechanism::OAuthBearer) => {
                let each = options.iter();
                let extensions = each.filter_map(|(name, value)| {
                    Some((name.strip_prefix("extension_")?.to_owned(), value.clone()))
                });
                let source = TokenSource::of(get).ok_or_else(|| {
                    format!("{place}: OAUTHBEARER needs an http, https or file URL of a token endpoint, with clientId and clientSecret, or the option oauth.access.token")
                })?;
                Ok(Self::Bearer(source, extensions.collect()))
            }
            Some(mechanism) => {
                let own = get("username").zip(get("password"));
                let (user, password) =
                    own.ok_or_else(|| format!("{place} needs the options username and password"))?;
                Ok(Self::Password(NodeLogin::new(mechanism, &user, &password)))
            }
            // Ignoring these would log in as another identity.
            None if mechanism == AWS_MSK_IAM => match ["awsRoleArn", "awsProfileName"]
                .into_iter()
                .find(|option| get(option).is_some())
            {
                Some(name) => Err(format!(
                    "{place}: {name} is not supported: select the identity with AWS_PROFILE or AWS_ROLE_ARN"
                )),
                None => Ok(Self::AwsIdentity),
            },
            None => Err(format!(
                "sasl.mechanism must be PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or {AWS_MSK_IAM}"
            )),
        }
    }

    /// Returns `true` if a login uses a file, a server or the identity of the process.
    pub(crate) fn uses_the_host(&self) -> bool {
        !matches!(
            self,
            Self::Password(_) | Self::Bearer(TokenSource::Fixed(_), _)
        )
    }
}

impl TokenSource {
    fn of(get: impl Fn(&str) -> Option<String>) -> Option<Self> {
        let Some(url) = get(TOKEN_URL) else {
            return get("oauth.access.token").map(|token| Self::Fixed(token.into()));
        };
        if let Some(path) = url.strip_prefix("file://").or(url.strip_prefix("file:")) {
            return Some(Self::File(path.to_owned()));
        }
        (url.starts_with("https://") || url.starts_with("http://")).then_some(Self::Endpoint {
            url: url.into(),
            client_id: get("clientId")?,
            client_secret: get("clientSecret")?.into(),
            scope: get("scope"),
        })
    }
}

impl NamedLogin {
    /// Parses the value of `strandline.import.logins`.
    ///
    /// # Errors
    /// Fails if an entry is malformed. The message contains no secret.
    pub fn parse_all(text: Option<&Secret>) -> Result<BTreeMap<String, Self>, String> {
        let entries = jaas::parse_named(text.map_or("", Secret::expose));
        let entries = entries.ok_or_else(|| {
            format!("{LOGINS} must have the form: NAME option=\"value\" …; for each login")
        })?;
        let mut all = BTreeMap::new();
        for (name, options) in entries {
            let place = format!("{LOGINS}, entry {}", all.len() + 1);
            let get = |name| options.get(name).map_or("", String::as_str);
            let sources = Addresses::parse(get("sources"));
            let login = Self {
                sources: sources.ok_or_else(|| format!("{place} needs sources=\"HOST:PORT,…\""))?,
                credential: Credential::of(
                    &get("mechanism").to_ascii_uppercase(),
                    &options,
                    &place,
                )
                .map_err(|error| error.replace("sasl.mechanism", &format!("{place}: mechanism")))?,
                allows_plaintext: get("tls") == "false",
            };
            if all.insert(name, login).is_some() {
                return Err(format!("{place} repeats a name"));
            }
        }
        Ok(all)
    }
}

impl Addresses {
    fn parse(text: &str) -> Option<Self> {
        let each = text.split(',').map(|address| {
            let (host, port) = address.trim().rsplit_once(':')?;
            let host = host.trim_matches(['[', ']']).to_ascii_lowercase();
            let name = host.strip_prefix("*.").unwrap_or(&host);
            let is_valid = !name.is_empty()
                && !name.contains('*')
                && (port == "*" || port.parse::<u16>().is_ok());
            is_valid.then(|| (host.clone(), port.to_owned()))
        });
        each.collect::<Option<_>>().map(Self)
    }

    /// Returns `true` if one of the addresses matches.
    pub fn contain(&self, host: &str, port: u16) -> bool {
        let host = host.to_ascii_lowercase();
        self.0.iter().any(|(name, number)| {
            let has_host = name
                .strip_prefix('*')
                .map_or(*name == host, |domain| host.ends_with(domain));
            has_host && (number == "*" || number.parse() == Ok(port))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<BTreeMap<String, NamedLogin>, String> {
        NamedLogin::parse_all(Some(&text.to_owned().into()))
    }

    #[test]
    fn a_login_goes_only_to_its_sources() {
        let all = parse(r#"old mechanism="plain" username="u" password="p;1" sources="Kafka:9093, *.msk.example:*"; aws mechanism=AWS_MSK_IAM sources="[::1]:1";"#).unwrap();
        let allows = |(host, port)| all["old"].sources.contain(host, port);
        assert!(
            [("kafka", 9093), ("b-1.MSK.example", 1)]
                .into_iter()
                .all(allows)
        );
        assert!(
            ![
                ("kafka", 9092),
                ("xkafka", 9093),
                ("xmsk.example", 1),
                ("b.msk.example.org", 1)
            ]
            .into_iter()
            .any(allows)
        );
        assert!(all["aws"].sources.contain("::1", 1) && !all["aws"].allows_plaintext);
    }

    #[test]
    fn an_error_repeats_no_value() {
        for rest in [
            "sources=\"*:1\";",
            "sources=\"a:1\";",
            "sources=\"a:1\" username=u",
            "; a;",
        ] {
            let error =
                parse(&format!("a mechanism=PLAIN password=\"hidden\" {rest}")).unwrap_err();
            assert!(
                error.starts_with(LOGINS) && !error.contains("hidden"),
                "{error}"
            );
        }
    }
}
