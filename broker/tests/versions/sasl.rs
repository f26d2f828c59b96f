//! Tests the SASL APIs, the SCRAM APIs and UpdateFeatures.

use m::alter_user_scram_credentials_request::{ScramCredentialDeletion, ScramCredentialUpsertion};

use super::*;

//
#[test]
fn every_version_logs_in() {
    let broker = Broker::start(&[
        "listeners=SASL_PLAINTEXT://127.0.0.1:0",
        "sasl.enabled.mechanisms=PLAIN",
        "sasl.jaas.config=M required user_a=b;",
    ]);
    let handshake = m::SaslHandshakeRequest::default().with_mechanism(text("PLAIN"));
    for version in versions("SaslAuthenticate") {
        for (message, code) in [("\0a\0b", 0), ("\0a\0c", 58)] {
            let mut connection = broker.connect();
            let response: m::SaslHandshakeResponse = connection.call(1, &handshake);
            assert_eq!(
                (response.error_code, response.mechanisms),
                (0, vec![text("PLAIN")])
            );
            let request = m::SaslAuthenticateRequest::default().with_auth_bytes(message.into());
            let response: m::SaslAuthenticateResponse = connection.call(version, &request);
            assert_eq!(
                (response.error_code, response.session_lifetime_ms),
                (code, 0)
            );
            if code != 0 {
                assert!(connection.rest().is_empty());
                continue;
            }
            let response: m::SaslAuthenticateResponse = connection.call(version, &request);
            assert_eq!(response.error_code, 34);
            for version in versions("SaslHandshake") {
                let response: m::SaslHandshakeResponse = connection.call(version, &handshake);
                assert_eq!(response.error_code, 34);
            }
        }
    }
}

#[test]
fn credentials_are_changed_per_user_and_survive_a_kill() {
    let broker = Broker::start(&[]);
    // The salt is empty, which Kafka accepts.
    let upsert = |(user, mechanism, iterations)| {
        ScramCredentialUpsertion::default()
            .with_name(text(user))
            .with_mechanism(mechanism)
            .with_iterations(iterations)
    };
    let upsertions = [
        ("a", 2, 8192),
        ("b", 3, 4096),
        ("c", 1, 1),
        ("d", 1, 4096),
        ("d", 2, 4096),
        // The error of a user's first change hides the repetition.
        ("c", 1, 4096),
        ("e", 2, 4096),
    ];
    let request = m::AlterUserScramCredentialsRequest::default()
        .with_upsertions(upsertions.map(upsert).into())
        .with_deletions(vec![
            ScramCredentialDeletion::default()
                .with_name(text("e"))
                .with_mechanism(1),
        ]);
    let response: m::AlterUserScramCredentialsResponse = broker.call(0, &request);
    let codes: Vec<_> = response
        .results
        .iter()
        .map(|result| result.error_code)
        .collect();
    assert_eq!(codes, [0, 33, 93, 92, 91]);
    let broker = broker.kill_and_restart(&[]);
    let response: m::DescribeUserScramCredentialsResponse =
        broker.call(0, &m::DescribeUserScramCredentialsRequest::default());
    let info = &response.results[0].credential_infos[0];
    assert_eq!(
        (response.results.len(), info.mechanism, info.iterations),
        (1, 2, 8192)
    );
}

// D-61
#[test]
fn the_metadata_version_stays_within_its_range_and_never_decreases() {
    let broker = Broker::start(&[]);
    for version in versions("UpdateFeatures") {
        for (level, code) in [(5, 0), (99, 95), (1, 95), (0, 95)] {
            let update = m::update_features_request::FeatureUpdateKey::default()
                .with_feature(text("strandline.metadata.version"))
                .with_max_version_level(level);
            let request = m::UpdateFeaturesRequest::default().with_feature_updates(vec![update]);
            let response: m::UpdateFeaturesResponse = broker.call(version, &request);
            assert_eq!(response.error_code, code, "version {version}");
        }
    }
}
