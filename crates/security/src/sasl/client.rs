//! The client side of PLAIN and SCRAM, with which a node or a command logs in to a node.

use std::fmt;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use parking_lot::Mutex;
use strandline_config::BrokerConfig;
use strandline_types::{ScramCredential, ScramMechanism};

use crate::sasl::error::{LoginError, SaslError};
use crate::sasl::jaas::Jaas;
use crate::sasl::mechanism::{Mechanism, escape};
use crate::sasl::scram::{credential_of_password, hash, salt_password, sign, xor};

/// A salt, a number of iterations, and the salted password for them.
type Salted = (Vec<u8>, i32, Vec<u8>);

/// The mechanism, name and password of this node on one listener.
pub struct NodeLogin {
    pub(super) mechanism: Mechanism,
    user: String,
    password: String,
    /// The name and the password are the id and the HMAC of a delegation token (KIP-48).
    pub(super) is_delegation_token: bool,
    /// Salting takes milliseconds, so reconnects reuse the last result.
    salted: Mutex<Option<Salted>>,
}

impl NodeLogin {
    /// Reads the login for the controller listener or an inter-broker listener.
    ///
    /// # Errors
    /// Fails if nodes cannot use the mechanism, or if the name or the password is missing.
    pub fn load(config: &BrokerConfig, listener: &str) -> Result<Self, SaslError> {
        let settings = config.sasl(listener, None);
        let is_controller = config.controller_sasl_listener.as_deref() == Some(listener);
        let (setting, value) = match is_controller {
            true => (
                "sasl.mechanism.controller.protocol",
                settings.mechanism_controller_protocol,
            ),
            false => (
                "sasl.mechanism.inter.broker.protocol",
                settings.mechanism_inter_broker_protocol,
            ),
        };
        let Some(mechanism) =
            Mechanism::parse(&value).filter(|mechanism| *mechanism != Mechanism::OAuthBearer)
        else {
            return Err(SaslError::NodeMechanism { setting, value });
        };
        if !is_controller && !settings.enabled_mechanisms.contains(&value) {
            return Err(SaslError::Setting(
                "sasl.enabled.mechanisms must contain sasl.mechanism.inter.broker.protocol",
            ));
        }
        let jaas = Jaas::load(config, listener, mechanism)?;
        let (user, password) = jaas.own()?;
        Ok(Self::new(mechanism, user, password))
    }

    pub(super) fn new(mechanism: Mechanism, user: &str, password: &str) -> Self {
        Self {
            mechanism,
            user: user.to_owned(),
            password: password.to_owned(),
            is_delegation_token: false,
            salted: Mutex::default(),
        }
    }

    /// Returns `true` if both logins have the same mechanism, name and password.
    pub fn is_same(&self, other: &Self) -> bool {
        (self.mechanism, &self.user, &self.password)
            == (other.mechanism, &other.user, &other.password)
    }

    /// Returns the mechanism, if it is one of SCRAM.
    pub fn scram_mechanism(&self) -> Option<ScramMechanism> {
        match self.mechanism {
            Mechanism::Scram(mechanism) => Some(mechanism),
            Mechanism::Plain | Mechanism::OAuthBearer => None,
        }
    }

    /// Returns `true` if the SCRAM credential has this login's password. Takes milliseconds of CPU time.
    pub fn fits(&self, credential: &ScramCredential) -> bool {
        self.scram_mechanism()
            .is_some_and(|mechanism| self.fits_with(mechanism, credential))
    }

    /// Like [`Self::fits`], for the credential of any mechanism.
    pub fn fits_with(&self, mechanism: ScramMechanism, credential: &ScramCredential) -> bool {
        ScramCredential::ITERATIONS.contains(&credential.iterations)
            && credential_of_password(
                mechanism,
                &self.password,
                &credential.salt,
                credential.iterations,
            ) == *credential
    }

    /// Returns `true` if a login that the listener accepts with the `old` settings also works with the `new` ones.
    pub fn stays_valid(
        old: &BrokerConfig,
        new: &BrokerConfig,
        listener: &str,
        mechanism: &str,
        user: &str,
    ) -> bool {
        let password = |config| {
            let jaas = Jaas::load(config, listener, Mechanism::Plain).ok()?;
            let found = jaas.users().filter(|account| account.0 == user).last();
            found.map(|account| account.1.to_owned())
        };
        let enabled = new.sasl(listener, None).enabled_mechanisms;
        enabled.iter().any(|name| name == mechanism)
            && (mechanism != Mechanism::Plain.name() || password(old) == password(new))
    }

    /// Returns `true` if this is a login with PLAIN, and the users of the client listener lack it.
    pub fn is_unlisted(&self, config: &BrokerConfig, listener: &str) -> bool {
        self.mechanism == Mechanism::Plain
            && Jaas::load(config, listener, Mechanism::Plain).is_ok_and(|jaas| {
                let own = (self.user.as_str(), self.password.as_str());
                jaas.users().all(|account| account != own)
            })
    }

    /// Returns the user's name.
    pub fn user(&self) -> &str {
        &self.user
    }

    /// Returns the mechanism's name.
    pub fn mechanism(&self) -> &'static str {
        self.mechanism.name()
    }

    /// Starts an exchange and returns its first message. `random` must be unpredictable.
    pub fn start(&self, random: [u8; 24]) -> (ClientExchange<'_>, Vec<u8>) {
        let (state, first) = match self.mechanism {
            Mechanism::Scram(mechanism) => {
                let nonce = STANDARD.encode(random);
                let extension = if self.is_delegation_token {
                    ",tokenauth=true"
                } else {
                    ""
                };
                let bare = format!("n={},r={nonce}{extension}", escape(&self.user));
                let first = format!("n,,{bare}");
                (State::Challenge(mechanism, bare, nonce), first)
            }
            _ => (
                State::Final(String::new()),
                format!("\0{}\0{}", self.user, self.password),
            ),
        };
        (ClientExchange { login: self, state }, first.into_bytes())
    }

    /// Returns the client's final message, and the final message that the server must send.
    fn prove(
        &self,
        mechanism: ScramMechanism,
        bare: &str,
        own_nonce: &str,
        first: &str,
    ) -> Option<(String, String)> {
        let mut fields = first.split(',');
        let mut field = |name| fields.next()?.strip_prefix(name);
        let nonce = field("r=").filter(|nonce| nonce.starts_with(own_nonce))?;
        let salt = STANDARD.decode(field("s=")?).ok()?;
        let iterations = field("i=")?
            .parse()
            .ok()
            .filter(|n| ScramCredential::ITERATIONS.contains(n))?;
        let mut cached = self.salted.lock();
        cached.take_if(|(of_salt, of_iterations, _)| {
            (&*of_salt, *of_iterations) != (&salt, iterations)
        });
        let (.., salted) = cached.get_or_insert_with(|| {
            let salted = salt_password(mechanism, &self.password, &salt, iterations);
            (salt, iterations, salted)
        });
        let signed = format!("c=biws,r={nonce}");
        let all = format!("{bare},{first},{signed}");
        let client_key = sign(mechanism, salted, "Client Key");
        let proof = xor(
            &client_key,
            &sign(mechanism, &hash(mechanism, &client_key), &all),
        );
        let signature = sign(mechanism, &sign(mechanism, salted, "Server Key"), &all);
        Some((
            format!("{signed},p={}", STANDARD.encode(proof)),
            format!("v={}", STANDARD.encode(signature)),
        ))
    }
}

enum State {
    /// Waits for the SCRAM challenge. Holds the first message without its header, and the nonce.
    Challenge(ScramMechanism, String, String),
    /// Waits for this final message.
    Final(String),
}

/// A login in progress.
pub struct ClientExchange<'l> {
    login: &'l NodeLogin,
    state: State,
}

impl ClientExchange<'_> {
    /// Reads a message from the server. Returns the next message, or `None` after the last one.
    ///
    /// # Errors
    /// Fails if the message is malformed, or if a SCRAM server does not know the password.
    pub fn step(&mut self, message: &[u8]) -> Result<Option<Vec<u8>>, LoginError> {
        match &self.state {
            State::Challenge(mechanism, bare, nonce) => {
                let first = str::from_utf8(message).ok();
                let proved =
                    first.and_then(|first| self.login.prove(*mechanism, bare, nonce, first));
                let (next, expected) = proved.ok_or(LoginError::Malformed)?;
                self.state = State::Final(expected);
                Ok(Some(next.into_bytes()))
            }
            State::Final(expected) => verify_slices_are_equal(expected.as_bytes(), message)
                .map(|()| None)
                .map_err(|_| LoginError::Credentials),
        }
    }
}

impl fmt::Debug for NodeLogin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NodeLogin")
            .field("user", &self.user)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for ClientExchange<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientExchange").finish_non_exhaustive()
    }
}
