//! Tests the assumption of an IAM role with each kind of base credentials.
//!
//! The request and the response follow docs.aws.amazon.com/STS/latest/APIReference/API_AssumeRole.html, and the
//! profiles follow docs.aws.amazon.com/sdkref/latest/guide/feature-assume-role-credentials.html.

use std::sync::Arc;
use std::time::Duration;

use strandline_env::Clock;

use super::credentials::{assert_reads_as, file_with, metadata_token};
use super::server::{Reply, Server, error, reply};
use crate::{Bucket, BucketOptions, Misconfiguration, RetryPolicies, Role};

const ARN: &str = "arn:aws:iam::2:role/bucket";
const BASE: &str = r#"{"AccessKeyId":"BASE","SecretAccessKey":"s","Token":"t","Expiration":"2999-01-01T00:00:00Z"}"#;

fn session(id: &str, expiration: &str) -> Reply {
    response("AssumeRole", id, expiration)
}

pub(super) fn web_session(id: &str) -> Reply {
    response("AssumeRoleWithWebIdentity", id, "2999-01-01T00:00:00Z")
}

fn response(action: &str, id: &str, expiration: &str) -> Reply {
    let credentials = format!(
        "<AccessKeyId>{id}</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>{expiration}</Expiration>"
    );
    reply(
        200,
        &format!(
            "<{action}Response xmlns=\"https://sts.amazonaws.com/doc/2011-06-15/\"><{action}Result><Credentials>{credentials}</Credentials></{action}Result></{action}Response>"
        ),
    )
}

pub(super) fn options(
    server: &Server,
    variables: &[(&str, &str)],
    has_setting: bool,
) -> BucketOptions {
    let mut options = BucketOptions {
        retry: RetryPolicies::once(),
        environment: server.environment(variables),
        ..BucketOptions::default()
    };
    options.s3.endpoint = Some(server.endpoint.clone());
    options.s3.role = has_setting.then(|| Role {
        arn: ARN.into(),
        external_id: Some("a&b".into()),
        ..Role::default()
    });
    options
}

pub(super) fn open(options: BucketOptions) -> Arc<Bucket> {
    Bucket::open("s3://b", options, &mut Default::default()).unwrap()
}

#[tokio::test]
async fn each_kind_of_base_credentials_assumes_the_role_of_the_setting_or_the_profile() {
    let token = file_with("pod");
    let token = token.path().to_str().unwrap();
    let keys = "aws_access_key_id = BASE\naws_secret_access_key = s\n";
    for (kind, link) in [
        ("variables", "credential_source = Environment"),
        ("profile", "source_profile = default"),
        ("container", "credential_source = EcsContainer"),
        ("instance", "credential_source = Ec2InstanceMetadata"),
    ] {
        for has_setting in [true, false] {
            let server = Server::start().await;
            // The first check of the files starts a provider again.
            for _ in 0..2 {
                server.on("PUT /latest/api/token", [metadata_token()]);
                server.on("security-credentials/ ", [reply(200, "name")]);
                server.on("security-credentials/name", [reply(200, BASE)]);
                server.on("authorization: pod", [reply(200, BASE)]);
                server.on(
                    "Credential=BASE/",
                    [session("ROLE", "2999-01-01T00:00:00Z")],
                );
            }
            let default = if kind == "profile" { keys } else { "" };
            let config = file_with(&format!(
                "[default]\n{default}[profile other]\nrole_arn = {ARN}\nexternal_id = a&b\n{link}\n"
            ));
            let mut variables = vec![("AWS_CONFIG_FILE", config.path().to_str().unwrap())];
            variables.extend((!has_setting).then_some(("AWS_PROFILE", "other")));
            variables.extend(match kind {
                "variables" => vec![
                    ("AWS_ACCESS_KEY_ID", "BASE"),
                    ("AWS_SECRET_ACCESS_KEY", "s"),
                ],
                "container" => vec![
                    ("AWS_CONTAINER_CREDENTIALS_FULL_URI", &*server.endpoint),
                    ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", token),
                ],
                _ => Vec::new(),
            });
            let bucket = open(options(&server, &variables, has_setting));
            assert_reads_as(&server, &bucket, "Credential=ROLE/").await;
            assert!(server.requests("POST /sts")[0].contains("/us-east-1/sts/aws4_request"));
            let form = "Action=AssumeRole&Version=2011-06-15&RoleArn=arn%3Aaws%3Aiam%3A%3A2%3Arole%2Fbucket&RoleSessionName=strandline&ExternalId=a%26b";
            assert!(
                server.bodies.lock().iter().any(|body| body == form),
                "{kind}"
            );
        }
    }
}

#[tokio::test]
async fn a_session_is_renewed_before_it_expires_and_a_refusal_names_the_role() {
    let server = Server::start().await;
    let replies = [
        session("FIRST", "1970-01-01T01:00:00Z"),
        session("SECOND", "1970-01-01T02:00:00Z"),
        error(403, "AccessDenied"),
    ];
    server.on("POST /sts", replies);
    let keys = [
        ("AWS_ACCESS_KEY_ID", "BASE"),
        ("AWS_SECRET_ACCESS_KEY", "s"),
    ];
    let (clock, time) = Clock::manual(0);
    let bucket = open(BucketOptions {
        clock,
        ..options(&server, &keys, true)
    });
    for (minutes, identity) in [(0, "=FIRST/"), (54, "=FIRST/"), (2, "=SECOND/")] {
        time.advance(Duration::from_secs(60 * minutes));
        assert_reads_as(&server, &bucket, identity).await;
    }
    time.advance(Duration::from_secs(3600));
    let error = bucket.get("k").await.unwrap_err();
    assert_eq!(
        error.misconfiguration(),
        Some(Misconfiguration::BadCredentials)
    );
    assert!(error.to_string().contains(ARN), "{error}");
}

#[tokio::test]
async fn a_chain_of_roles_starts_at_the_web_identity_and_ends_with_the_setting() {
    let server = Server::start().await;
    let token = file_with("token-of-the-pod\n");
    let config = file_with(&format!(
        "[profile pod]\nrole_arn = first\nweb_identity_token_file = {}\n\
         [profile other]\nrole_arn = second\nsource_profile = pod\nrole_session_name = own\nduration_seconds = 900\n",
        token.path().display()
    ));
    server.on("POST /sts", [web_session("FIRST")]);
    server.on("=FIRST/", [session("SECOND", "2999-01-01T00:00:00Z")]);
    server.on("=SECOND/", [session("THIRD", "2999-01-01T00:00:00Z")]);
    let variables = [
        ("AWS_CONFIG_FILE", config.path().to_str().unwrap()),
        ("AWS_PROFILE", "other"),
        ("AWS_WEB_IDENTITY_TOKEN_FILE", "/absent"),
        ("AWS_ROLE_ARN", "of-the-pod"),
    ];
    let (clock, _time) = Clock::manual(0);
    let bucket = open(BucketOptions {
        clock,
        ..options(&server, &variables, true)
    });
    assert_reads_as(&server, &bucket, "=THIRD/").await;
    let forms = server.bodies.lock();
    assert!(forms[0].contains("RoleArn=first&"), "{forms:?}");
    assert!(forms[0].ends_with("Token=token-of-the-pod"), "{forms:?}");
    let second = "RoleArn=second&RoleSessionName=own&DurationSeconds=900";
    assert!(forms[1].ends_with(second), "{forms:?}");
}

#[tokio::test]
async fn keys_in_the_environment_win_over_the_role_of_the_default_profile() {
    let server = Server::start().await;
    let config = file_with(&format!(
        "[default]\nrole_arn = {ARN}\ncredential_source = Environment\n"
    ));
    let variables = [
        ("AWS_CONFIG_FILE", config.path().to_str().unwrap()),
        ("AWS_ACCESS_KEY_ID", "BASE"),
        ("AWS_SECRET_ACCESS_KEY", "s"),
    ];
    let bucket = open(options(&server, &variables, false));
    assert_reads_as(&server, &bucket, "Credential=BASE/").await;
    assert!(server.requests("POST /sts").is_empty());
}

#[tokio::test]
async fn keys_beside_mfa_serial_work() {
    let server = Server::start().await;
    let config = file_with(
        "[default]\naws_access_key_id = BASE\naws_secret_access_key = s\nmfa_serial = 1\n",
    );
    let variables = [("AWS_CONFIG_FILE", config.path().to_str().unwrap())];
    let bucket = open(options(&server, &variables, false));
    assert_reads_as(&server, &bucket, "Credential=BASE/").await;
}

#[tokio::test]
async fn base_credentials_that_the_token_service_rejects_are_replaced() {
    let server = Server::start().await;
    let renewed = BASE.replace("BASE", "RENEWED");
    server.on(
        "authorization: pod",
        [reply(200, BASE), reply(200, &renewed)],
    );
    server.on("Credential=BASE/", [error(403, "InvalidClientTokenId")]);
    server.on(
        "Credential=RENEWED/",
        [session("ROLE", "2999-01-01T00:00:00Z")],
    );
    let token = file_with("pod");
    let variables = [
        ("AWS_CONTAINER_CREDENTIALS_FULL_URI", &*server.endpoint),
        (
            "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
            token.path().to_str().unwrap(),
        ),
    ];
    let bucket = open(options(&server, &variables, true));
    assert!(bucket.get("key").await.is_err());
    assert_reads_as(&server, &bucket, "Credential=ROLE/").await;
}
