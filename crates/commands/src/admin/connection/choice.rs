//! Chooses the addresses and the login among the flag, the file and the profile, without I/O.

use strandline_config::HostPort;

use crate::admin::connection::source::Source;
use crate::admin::error::AdminError;

#[derive(Default)]
pub(crate) struct Offers {
    pub(crate) flag: Vec<HostPort>,
    pub(crate) file: Option<Source>,
    /// The profile of `--profile`.
    pub(crate) named: Option<Source>,
}

pub(crate) struct Choice {
    pub(crate) servers: Vec<HostPort>,
    /// Says where the addresses are from.
    pub(crate) origin: String,
    pub(crate) login: Source,
}

impl Offers {
    /// Asks for the `current` profile only if it matters, so that a damaged one stops no other command.
    pub(crate) fn choose(
        self,
        current: impl FnOnce() -> Result<Option<Source>, AdminError>,
    ) -> Result<Choice, AdminError> {
        let Self { flag, file, named } = self;
        if !flag.is_empty() {
            // The current profile's password must not go to another cluster.
            let is_same = |source: &Source| matches!(source.servers(), Ok(Some(own)) if flag.iter().all(|server| own.contains(server)));
            let login = file.or(named).or_else(|| current().ok()?.filter(is_same));
            return Ok(Choice {
                servers: flag,
                origin: "from --bootstrap-server".to_owned(),
                login: login.unwrap_or_default(),
            });
        }
        let of_file = file.as_ref().map_or(Ok(None), Source::servers)?;
        let source = match (named, &of_file) {
            (None, None) => current()?,
            (None, Some(_)) => file.clone(),
            (named, _) => named,
        };
        let Some(source) = source else {
            let servers = vec![HostPort {
                host: "localhost".to_owned(),
                port: 9092,
            }];
            return Ok(Choice {
                servers,
                origin: "the default address".to_owned(),
                login: file.unwrap_or_default(),
            });
        };
        let title = &source.title;
        let servers = source
            .servers()?
            .ok_or_else(|| AdminError::usage(format!("{title} has no bootstrap.servers")))?;
        if of_file.is_some_and(|file_servers| file_servers != servers) {
            return Err(AdminError::usage(format!(
                "{title} and --command-config name different brokers: choose with --bootstrap-server"
            )));
        }
        Ok(Choice {
            servers,
            origin: format!("from {title}"),
            login: file.unwrap_or(source),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each source has its title as its host, except `bare`. Returns the host and the login's title.
    fn choose([flag, file, named, current]: [&str; 4]) -> Option<String> {
        let source = |title: &str| {
            (!title.is_empty()).then(|| Source {
                title: title.to_owned(),
                text: if title == "bare" {
                    String::new()
                } else {
                    format!("bootstrap.servers={title}:1")
                },
            })
        };
        let offers = Offers {
            flag: Vec::from_iter(HostPort::parse(flag)),
            file: source(file),
            named: source(named),
        };
        let choice = offers.choose(|| Ok(source(current))).ok()?;
        Some(format!("{} {}", choice.servers[0].host, choice.login.title))
    }

    #[test]
    fn the_most_explicit_address_wins() {
        for (offers, expected) in [
            (["a:1", "f", "n", "c"], Some("a f")),
            (["a:1", "", "n", "c"], Some("a n")),
            (["a:1", "", "", "c"], Some("a ")),
            (["c:1", "", "", "c"], Some("c c")),
            (["", "f", "", "c"], Some("f f")),
            (["", "", "n", "c"], Some("n n")),
            (["", "bare", "", "c"], Some("c bare")),
            (["", "bare", "", ""], Some("localhost bare")),
            (["", "f", "n", ""], None),
            (["", "", "", "bare"], None),
        ] {
            assert_eq!(choose(offers).as_deref(), expected, "{offers:?}");
        }
    }
}
