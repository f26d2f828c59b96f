//! Checks a listener's passwords and tokens without a SASL exchange, for the console.

use std::sync::Arc;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use strandline_types::{Principal, ScramCredential, ScramMechanism};

use crate::sasl::context::SaslContext;
use crate::sasl::error::LoginError;
use crate::sasl::mechanism::Mechanism;
use crate::sasl::scram::{hash, salt_password, sign};
use crate::sasl::used_password::UsedPassword;

/// A successful login. It contains no password.
#[derive(Debug, Clone)]
pub struct Grant {
    /// The user.
    pub principal: Principal,
    /// The remaining lifetime of a token at its login, in ms.
    pub lifetime_ms: Option<i64>,
    mechanism: Mechanism,
    /// `None` for a token.
    password: Option<UsedPassword>,
    context: Arc<SaslContext>,
}

impl Grant {
    /// Tries a password with each enabled mechanism. This takes milliseconds of CPU time.
    ///
    /// # Errors
    /// Fails in the same way for an unknown user and for a wrong password.
    pub fn of_password(
        context: &Arc<SaslContext>,
        user: &str,
        password: &str,
    ) -> Result<Self, LoginError> {
        let grant = context.mechanisms.iter().find_map(|&(mechanism, _)| {
            let used = match mechanism {
                Mechanism::Plain => {
                    UsedPassword::of_plain(context, &format!("\0{user}\0{password}")).ok()?
                }
                Mechanism::Scram(scram) => UsedPassword {
                    user: user.to_owned(),
                    mechanism,
                    key: verified(&context.scram.credentials(user, scram), scram, password)?,
                },
                Mechanism::OAuthBearer => return None,
            };
            Some(Self {
                principal: Principal::user(user),
                lifetime_ms: None,
                mechanism,
                password: Some(used),
                context: Arc::clone(context),
            })
        });
        grant.ok_or(LoginError::Credentials)
    }

    /// Verifies an OAuth token.
    ///
    /// # Errors
    /// Fails if the token is invalid, or if the listener accepts no tokens.
    pub fn of_token(
        context: &Arc<SaslContext>,
        token: &str,
        now_ms: i64,
    ) -> Result<Self, LoginError> {
        let tokens = context.tokens().ok_or(LoginError::Mechanism)?;
        let (user, remaining_ms) =
            tokens.verify(&format!("n,,\x01auth=Bearer {token}\x01\x01"), now_ms)?;
        Ok(Self {
            principal: Principal::user(&user),
            lifetime_ms: Some(remaining_ms),
            mechanism: Mechanism::OAuthBearer,
            password: None,
            context: Arc::clone(context),
        })
    }

    /// Returns the mechanism's name.
    pub fn mechanism(&self) -> &'static str {
        self.mechanism.name()
    }

    /// Returns `false` if the password has ended. A token ends when the listener's settings change.
    pub fn holds_in(&self, current: &SaslContext) -> bool {
        match &self.password {
            Some(password) => password.holds_in(current),
            None => self.context.is_same(current),
        }
    }
}

/// Returns the stored key of a valid password. An unknown user causes the same work as one with the
/// default number of iterations.
fn verified(
    valid: &[ScramCredential],
    mechanism: ScramMechanism,
    password: &str,
) -> Option<Vec<u8>> {
    let unknown = (&[0; 16][..], *ScramCredential::ITERATIONS.start());
    let (salt, iterations) = valid.first().map_or(unknown, |credential| {
        (&credential.salt, credential.iterations)
    });
    let salted = salt_password(mechanism, password, salt, iterations);
    let key = hash(mechanism, &sign(mechanism, &salted, "Client Key"));
    let matches = |each: &ScramCredential| verify_slices_are_equal(&each.stored_key, &key).is_ok();
    valid.iter().any(matches).then_some(key)
}
