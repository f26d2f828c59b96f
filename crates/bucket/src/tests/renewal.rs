//! Tests the renewal of credentials, and the failures of token services (S-46).

use std::sync::Arc;
use std::time::Duration;

use strandline_env::{Clock, ManualClock};

use super::credentials::{assert_reads_as, file_with, open};
use super::server::{Reply, Server, error, object, reply, store};
use crate::{Bucket, BucketErrorKind, Outcome, RetryPolicies};

fn open_with_clock(
    server: &Server,
    url: &str,
    variable: &str,
    value: &str,
) -> (Arc<Bucket>, ManualClock) {
    let (clock, time) = Clock::manual(0);
    let bucket = server.open(url, |options| {
        let own = [
            ("AWS_ENDPOINT_URL", &*server.endpoint),
            ("AZURE_STORAGE_ACCOUNT", "a"),
            (variable, value),
        ];
        options.clock = clock;
        options.retry = RetryPolicies::once();
        options.environment = server.environment(&own);
        options.azure.endpoint = Some(server.endpoint.clone());
    });
    (bucket, time)
}

#[tokio::test]
async fn any_failure_of_a_token_service_is_an_outage() {
    let statuses = [200, 400, 401, 403, 404, 409, 410, 429, 500].map(|status| reply(status, "no"));
    for failure in statuses.into_iter().chain([Reply::Raw(String::new())]) {
        for (url, variable) in [
            ("s3://b", "AWS_EC2_METADATA_SERVICE_ENDPOINT"),
            ("az://b", "IDENTITY_ENDPOINT"),
        ] {
            let server = Server::start().await;
            server.on("", vec![failure.clone(); 200]);
            let bucket = open(&server, url, &[(variable, &server.endpoint)]);
            for error in [
                bucket.get("k").await.unwrap_err(),
                bucket.put_new("k", "v".into()).await.unwrap_err(),
                bucket.delete_many(&["k".into()]).await.unwrap_err(),
                bucket.check_protection().await.unwrap_err(),
            ] {
                let found = (error.kind(), error.is_retriable(), error.outcome());
                assert_eq!(
                    found,
                    (BucketErrorKind::Credentials, true, Outcome::NotDone),
                    "{error}"
                );
            }
        }
    }
}

#[tokio::test]
async fn previous_token_bridges_a_short_failure() {
    let server = Server::start().await;
    // The library tries to renew this token at each request.
    server.on(
        "/token",
        [reply(200, r#"{"access_token":"OLD","expires_on":"1"}"#)],
    );
    let (bucket, time) = open_with_clock(
        &server,
        "az://b",
        "IDENTITY_ENDPOINT",
        &format!("{}/token", server.endpoint),
    );
    for _ in 0..4 {
        assert_reads_as(&server, &bucket, "Bearer OLD").await;
    }
    assert_eq!(server.requests("/token").len(), 2);
    time.advance(Duration::from_secs(180));
    assert_eq!(
        bucket.get("k").await.unwrap_err().kind(),
        BucketErrorKind::Credentials
    );
}

#[tokio::test]
async fn expired_token_is_retried_and_a_line_break_is_no_panic() {
    let (server, bucket) = store("s3").await;
    server.on("GET", [error(400, "ExpiredToken"), object("v")]);
    assert_eq!(bucket.get("k").await.unwrap(), "v");
    let bucket = open(
        &server,
        "s3://b",
        &[
            ("AWS_ACCESS_KEY_ID", "id\n"),
            ("AWS_SECRET_ACCESS_KEY", "s"),
        ],
    );
    assert!(
        bucket
            .get("k")
            .await
            .unwrap_err()
            .summary()
            .contains("line break")
    );
}

#[tokio::test]
async fn replaced_file_is_used_and_an_incomplete_one_is_not() {
    let aws = |id| format!("[default]\naws_access_key_id={id}\naws_secret_access_key=s\n");
    let key = include_str!("../../../security/testdata/broker-pkcs1.pem");
    let gcs = |id| {
        serde_json::json!({"type": "service_account", "client_email": "a@b", "private_key_id": id, "private_key": key}).to_string()
    };
    for (url, variable, [old, new]) in [
        (
            "s3://b",
            "AWS_SHARED_CREDENTIALS_FILE",
            ["OLD", "NEW"].map(aws),
        ),
        (
            "gs://b",
            "GOOGLE_APPLICATION_CREDENTIALS",
            ["OLD", "NEW"].map(gcs),
        ),
    ] {
        let server = Server::start().await;
        let file = file_with(&old);
        let (bucket, time) = open_with_clock(&server, url, variable, file.path().to_str().unwrap());
        for content in [&old, "", &new[..32], &new] {
            std::fs::write(file.path(), content).unwrap();
            time.advance(Duration::from_secs(600));
            assert_reads_as(&server, &bucket, "GET /b/k").await;
        }
        // The id of the key precedes the first slash or dot.
        let id = |head: &String| {
            head.split("authorization: ")
                .nth(1)
                .unwrap()
                .split(['/', '.'])
                .next()
                .unwrap()
                .to_owned()
        };
        let ids: Vec<_> = server.requests("").iter().map(id).collect();
        assert!(
            ids.iter()
                .map(|id| *id == ids[0])
                .eq([true, true, true, false]),
            "{ids:?}"
        );
    }
}

#[tokio::test]
async fn error_shows_no_token_that_the_store_repeats() {
    let (server, bucket) = store("s3").await;
    let echo = "<Error><Code>Why</Code><Token-0>SECRET</Token-0><CanonicalRequest>GET\nt:SECRET</CanonicalRequest></Error>";
    server.on("GET", [reply(403, echo)]);
    let text = format!("{:?}", bucket.get("k").await.unwrap_err());
    assert!(text.contains("Why") && !text.contains("SECRET"), "{text}");
}

#[tokio::test]
async fn silent_metadata_server_means_no_credentials() {
    let server = Server::start().await;
    server.on("", [Reply::Hang]);
    let bucket = server.open("s3://b", |options| {
        options.retry = RetryPolicies::once();
        options.environment = server.environment(&[("AWS_ENDPOINT_URL", &server.endpoint)]);
    });
    let cause = bucket.get("k").await.unwrap_err().misconfiguration();
    assert_eq!(cause, Some(crate::Misconfiguration::NoCredentials));
}

// S3 answers a revoked session with 403 AccessDenied, because the revocation is a policy:
// docs.aws.amazon.com/IAM/latest/UserGuide/id_roles_use_revoke-sessions.html. GCS and Azure answer an
// invalid token with 401 (RFC 6750).
#[tokio::test]
async fn rejected_credentials_are_renewed_at_once_and_at_a_bounded_rate() {
    let pod = file_with("pod");
    let token = |id: &str| {
        let text = format!(
            r#"{{"AccessKeyId":"{id}","SecretAccessKey":"s","Token":"t","Expiration":"2999-01-01T00:00:00Z","access_token":"{id}","expires_on":"32472144000"}}"#
        );
        reply(200, &text)
    };
    for (url, rejection) in [
        ("s3://b", error(403, "AccessDenied")),
        ("s3://b", error(400, "InvalidToken")),
        ("az://b", error(401, "InvalidAuthenticationInfo")),
    ] {
        let server = Server::start().await;
        let (clock, time) = Clock::manual(0);
        let service = format!("{}/token", server.endpoint);
        let bucket = server.open(url, |options| {
            let own = [
                ("AWS_ENDPOINT_URL", &*server.endpoint),
                ("AWS_CONTAINER_CREDENTIALS_FULL_URI", &service),
                (
                    "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
                    pod.path().to_str().unwrap(),
                ),
                ("AZURE_STORAGE_ACCOUNT", "a"),
                ("IDENTITY_ENDPOINT", &service),
            ];
            options.clock = clock;
            options.retry = RetryPolicies::once();
            options.environment = server.environment(&own);
            options.azure.endpoint = Some(server.endpoint.clone());
        });
        server.on("GET /token", ["OLD", "NEW", "NEWEST"].map(token));
        server.on("OLD", [rejection.clone()]);
        assert!(bucket.get("k").await.unwrap_err().is_retriable());
        assert_reads_as(&server, &bucket, "NEW").await;
        server.on("NEW", vec![rejection; 21]);
        for _ in 0..20 {
            bucket.get("k").await.unwrap_err();
        }
        assert_eq!(server.requests("GET /token").len(), 2);
        time.advance(Duration::from_secs(10));
        bucket.get("k").await.unwrap_err();
        assert_reads_as(&server, &bucket, "NEWEST").await;
    }
}

#[tokio::test]
async fn renewal_without_the_profile_keeps_its_keys() {
    let server = Server::start().await;
    let file = file_with("[default]\naws_access_key_id=OWN\naws_secret_access_key=s\n");
    let path = file.path().to_str().unwrap();
    let (bucket, _time) = open_with_clock(&server, "s3://b", "AWS_SHARED_CREDENTIALS_FILE", path);
    assert_reads_as(&server, &bucket, "Credential=OWN/").await;
    drop(file);
    server.on("Credential=OWN/", [error(403, "AccessDenied")]);
    assert!(bucket.get("k").await.unwrap_err().is_denied());
    assert_reads_as(&server, &bucket, "Credential=OWN/").await;
    assert!(server.requests("/latest/").is_empty());
}
