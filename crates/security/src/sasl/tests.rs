//! Tests of the SASL state machine.

mod tokens;

use std::sync::Arc;

use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use parking_lot::Mutex;
use serde_json::{Value, json};
use strandline_config::BrokerConfig;
use strandline_config::testing::broker_config;
use strandline_telemetry::MetricsRegistry;
use strandline_types::ScramCredential;
use strandline_types::ScramMechanism::{self, Sha256};

use crate::{
    LoginError, Moment, NodeLogin, NodeUsers, SaslContext, SaslMetrics, SaslSession, ScramUsers,
    Step,
};

const NOW: Moment = Moment {
    wall_ms: 1_000_000,
    monotonic_ms: 0,
};
const SETTINGS: &str = "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,OAUTHBEARER
sasl.jaas.config=M required user_a=hunter2 user_b=other username=\"a,=\" password=hunter2;
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256
connections.max.reauth.ms=60000
sasl.oauthbearer.jwks.endpoint.url=file:keys
sasl.oauthbearer.expected.audience=kafka
sasl.oauthbearer.expected.issuer=idp
sasl.oauthbearer.sub.claim.name=client
strandline.sasl.oauthbearer.required.scopes=write";

fn config() -> BrokerConfig {
    broker_config(SETTINGS.lines()).unwrap()
}

fn session(mechanism: &str, scram_password: &str) -> SaslSession {
    let mut users = NodeUsers::new([1; 32]);
    users.add("a,=", scram_password, Sha256);
    let metrics = SaslMetrics::register(&MetricsRegistry::new());
    let context = SaslContext::for_clients(&config(), "A", Arc::new(users), metrics).unwrap();
    let mut session = SaslSession::new(Arc::new(context));
    session.handshake(mechanism, 0).unwrap();
    session
}

//
#[test]
fn a_session_expires_and_only_its_own_user_can_renew_it() {
    let send =
        |session: &mut SaslSession, text: &str| session.authenticate(text.as_bytes(), NOW, [0; 16]);
    for wrong in ["\0a\0other", "\0c\0hunter2", "b\0a\0hunter2", "\0a\0", "a"] {
        assert!(send(&mut session("PLAIN", ""), wrong).is_err(), "{wrong}");
    }
    for (mechanism, message) in [("PLAIN", "\0b\0other"), ("SCRAM-SHA-256", "n,,n=a,r=b")] {
        let mut session = session("PLAIN", "");
        assert_eq!(
            send(&mut session, "\0a\0hunter2"),
            Ok(Step::Complete(vec![], 60_000))
        );
        assert_eq!(session.principal().unwrap().to_string(), "User:a");
        assert!(!session.has_expired(60_000) && session.has_expired(60_001));
        assert!(!format!("{session:?}").contains("hunter2"));
        session.handshake("PLAIN", 0).unwrap();
        send(&mut session, "a\0a\0hunter2").unwrap();
        assert!(!session.accepts_handshake(999));
        session.handshake(mechanism, 1000).unwrap();
        assert_eq!(send(&mut session, message), Err(LoginError::Changed));
        assert_eq!(session.principal(), None);
    }
}

//
#[test]
fn scram_needs_the_password_and_a_complete_fresh_proof() {
    let login = NodeLogin::load(&config(), "A").unwrap();
    let run = |password, change: &dyn Fn(Vec<u8>) -> Vec<u8>, nonce| {
        let mut server = session("SCRAM-SHA-256", password);
        let (mut client, first) = login.start([7; 24]);
        let Ok(Step::Challenge(challenge)) = server.authenticate(&first, NOW, [nonce; 16]) else {
            panic!("no challenge");
        };
        let proof = change(client.step(&challenge).unwrap().unwrap());
        if let Step::Complete(last, _) = server.authenticate(&proof, NOW, [0; 16])? {
            assert!(client.step(b"v=AAAA").is_err());
            assert_eq!(client.step(&last), Ok(None));
        }
        Ok::<_, LoginError>(proof)
    };
    let proof = run("hunter2", &|proof| proof, 1).unwrap();
    assert_eq!(
        run("other", &|proof| proof, 1),
        Err(LoginError::Credentials)
    );
    assert!(run("hunter2", &|_| proof.clone(), 2).is_err());
    for length in (0..proof.len()).step_by(9) {
        assert!(run("hunter2", &|proof| proof[..length].to_vec(), 1).is_err());
    }
}

#[derive(Debug)]
struct ChangingUsers(Mutex<NodeUsers>);

impl ScramUsers for ChangingUsers {
    fn credential(&self, user: &str, mechanism: ScramMechanism) -> Option<ScramCredential> {
        self.0.lock().credential(user, mechanism)
    }
}

#[test]
fn a_user_that_is_deleted_during_the_exchange_cannot_complete_it() {
    let users = Arc::new(ChangingUsers(Mutex::new(NodeUsers::new([1; 32]))));
    users.0.lock().add("a,=", "hunter2", Sha256);
    let metrics = SaslMetrics::register(&MetricsRegistry::new());
    let context = SaslContext::for_clients(&config(), "A", Arc::clone(&users) as _, metrics);
    let mut server = SaslSession::new(Arc::new(context.unwrap()));
    server.handshake("SCRAM-SHA-256", 0).unwrap();
    let login = NodeLogin::load(&config(), "A").unwrap();
    let (mut client, first) = login.start([7; 24]);
    let Ok(Step::Challenge(challenge)) = server.authenticate(&first, NOW, [0; 16]) else {
        panic!("no challenge");
    };
    let proof = client.step(&challenge).unwrap().unwrap();
    *users.0.lock() = NodeUsers::new([1; 32]);
    assert_eq!(
        server.authenticate(&proof, NOW, [0; 16]),
        Err(LoginError::Credentials)
    );
}

//
#[test]
fn an_unknown_user_fails_at_the_first_message() {
    let step = session("SCRAM-SHA-256", "").authenticate(b"n,,n=none,r=a", NOW, [0; 16]);
    assert_eq!(step, Err(LoginError::Credentials));
}

//
#[test]
fn tokens_need_a_signature_and_the_expected_claims() {
    let key = EcdsaKeyPair::generate(&ECDSA_P256_SHA256_FIXED_SIGNING).unwrap();
    let (x, y) = key.public_key().as_ref()[1..].split_at(32);
    let keys = json!({"keys": [{"kty": "EC", "crv": "P-256", "x": BASE64.encode(x), "y": BASE64.encode(y)}]});
    let check = |algorithm: &str, name: &str, value: Value| {
        let mut claims = json!({"sub": "x", "client": "a", "exp": 1005, "iss": "idp", "aud": ["x", "kafka"], "scope": "read write"});
        claims[name] = value;
        let signed = [json!({"alg": algorithm}), claims]
            .map(|part| BASE64.encode(part.to_string()))
            .join(".");
        let signature = key
            .sign(&aws_lc_rs::rand::SystemRandom::new(), signed.as_bytes())
            .unwrap();
        let message = format!(
            "n,,\x01auth=Bearer {signed}.{}\x01\x01",
            BASE64.encode(signature)
        );
        let mut session = session("OAUTHBEARER", "");
        assert!(
            session
                .context()
                .tokens()
                .unwrap()
                .set_keys(keys.to_string().as_bytes())
        );
        let step = session.authenticate(message.as_bytes(), NOW, [0; 16]);
        assert!(
            session
                .principal()
                .is_none_or(|principal| principal.to_string() == "User:a")
        );
        step.unwrap()
    };
    assert_eq!(
        check("ES256", "nbf", json!(1010)),
        Step::Complete(vec![], 5000)
    );
    for algorithm in ["none", "HS256", "RS256", "ES384"] {
        assert!(
            matches!(check(algorithm, "x", json!(0)), Step::Rejected(..)),
            "{algorithm}"
        );
    }
    let wrong = json!([
        ["exp", 970],
        ["exp", null],
        ["nbf", 1031],
        ["iss", "x"],
        ["aud", "x"],
        ["scope", "read"],
        ["client", ""]
    ]);
    for pair in wrong.as_array().unwrap() {
        let step = check("ES256", pair[0].as_str().unwrap(), pair[1].clone());
        assert!(matches!(step, Step::Rejected(..)), "{pair}");
    }
}
