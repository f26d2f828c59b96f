//! Tests the order of the sources of AWS's credentials, and that a faulty one never leads to the next (S-46).

use super::credentials::{AWS_ROLE, assert_reads_as, file_with};
use super::roles::{open, options, web_session};
use super::server::{Server, reply};
use crate::{Bucket, BucketErrorKind, Misconfiguration};

const FULL_URI: &str = "AWS_CONTAINER_CREDENTIALS_FULL_URI";
const CONTAINER_TOKEN: &str = "AWS_CONTAINER_AUTHORIZATION_TOKEN";
const WEB_TOKEN_FILE: &str = "AWS_WEB_IDENTITY_TOKEN_FILE";

fn refusal(server: &Server, variables: &[(&str, &str)]) -> String {
    let options = options(server, variables, false);
    let error = Bucket::open("s3://b", options, &mut Default::default()).unwrap_err();
    error.to_string()
}

#[tokio::test]
async fn the_first_configured_source_wins() {
    let token = file_with("pod");
    let profile = file_with("[default]\naws_access_key_id = PROFILE\naws_secret_access_key = s\n");
    for (skipped, identity) in [(0, "=KEYS/"), (2, "=WEB/"), (4, "=PROFILE/"), (5, "=ROLE/")] {
        let server = Server::start().await;
        server.on("POST /sts", [web_session("WEB")]);
        server.on("GET /container", [reply(200, AWS_ROLE)]);
        let container = format!("{}/container", server.endpoint);
        let variables = [
            ("AWS_ACCESS_KEY_ID", "KEYS"),
            ("AWS_SECRET_ACCESS_KEY", "s"),
            (WEB_TOKEN_FILE, token.path().to_str().unwrap()),
            ("AWS_ROLE_ARN", "role"),
            ("AWS_CONFIG_FILE", profile.path().to_str().unwrap()),
            (FULL_URI, &container),
        ];
        let bucket = open(options(&server, &variables[skipped..], false));
        assert_reads_as(&server, &bucket, identity).await;
        assert!(server.requests("/latest/").is_empty());
    }
}

#[tokio::test]
async fn the_token_of_the_container_may_be_in_a_variable() {
    let server = Server::start().await;
    server.on("authorization: shell", [reply(200, AWS_ROLE)]);
    let url = server.endpoint.replace("127.0.0.1", "localhost");
    let variables = [(FULL_URI, &*url), (CONTAINER_TOKEN, "shell")];
    let bucket = open(options(&server, &variables, false));
    assert_reads_as(&server, &bucket, "=ROLE/").await;
    let agent = format!("user-agent: {}\r\n", strandline_env::USER_AGENT);
    assert!(server.requests("authorization: shell")[0].contains(&agent));
}

#[tokio::test]
async fn incomplete_variables_are_refused() {
    let server = Server::start().await;
    for (variable, cause) in [
        ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY is not set"),
        ("AWS_SECRET_ACCESS_KEY", "AWS_ACCESS_KEY_ID is not set"),
        ("AWS_SESSION_TOKEN", "AWS_ACCESS_KEY_ID is not set"),
        (WEB_TOKEN_FILE, "AWS_ROLE_ARN is not set"),
        ("AWS_ROLE_ARN", WEB_TOKEN_FILE),
        (CONTAINER_TOKEN, FULL_URI),
        ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", FULL_URI),
        ("AWS_PROFILE", "'/absent' does not exist"),
        ("AWS_CONFIG_FILE", "cannot find /absent"),
        ("AWS_SHARED_CREDENTIALS_FILE", "cannot find /absent"),
    ] {
        let error = refusal(&server, &[(variable, "/absent")]);
        assert!(error.contains(cause), "{variable}: {error}");
    }
    let error = refusal(&server, &[("AWS_CONFIG_FILE", "/")]);
    assert!(error.contains("cannot read the AWS profiles"), "{error}");
}

#[tokio::test]
async fn a_faulty_profile_is_refused_with_its_cause() {
    let server = Server::start().await;
    for (lines, cause) in [
        ("aws_secret_access_key = hunter2", "needs aws_access_key_id"),
        ("aws_secret_access_key hunter2", "on line 2"),
        ("source_profile = other", "or role_arn"),
        ("credential_process = get hunter2", "credential_process"),
        ("sso_session = company", "sso_session"),
        ("role_arn = r", "exactly one of"),
        ("role_arn = r\nsource_profile = default", "cycle"),
        ("role_arn = r\nsource_profile = x", "'x' does not exist"),
        ("role_arn = r\nmfa_serial = 1", "mfa_serial"),
        ("role_arn = r\ncredential_source = Laptop", "exactly one of"),
        ("role_arn = r\ncredential_source = EcsContainer", FULL_URI),
        (
            "role_arn = r\ncredential_source = Environment",
            "AWS_ACCESS_KEY_ID is not set",
        ),
        (
            "role_arn = r\ncredential_source = Ec2InstanceMetadata\nduration_seconds = long",
            "duration_seconds",
        ),
    ] {
        let config = file_with(&format!("[default]\n{lines}\n"));
        let path = config.path().to_str().unwrap();
        let error = refusal(&server, &[("AWS_CONFIG_FILE", path)]);
        assert!(
            error.contains(cause) && !error.contains("hunter2"),
            "{error}"
        );
    }
}

#[tokio::test]
async fn keys_that_the_library_overlooks_do_not_lead_to_the_machine() {
    const CREDENTIALS: &str = "AWS_SHARED_CREDENTIALS_FILE";
    let server = Server::start().await;
    for (variable, before, after, cause) in [
        (CREDENTIALS, "[profile default]", "", "write [default]"),
        (CREDENTIALS, "[prod]", "", "has no credentials"),
        ("AWS_CONFIG_FILE", "[default]", "[profile  default]", "join"),
    ] {
        let file = file_with(&format!(
            "{before}\naws_access_key_id = k\naws_secret_access_key = hunter2\n{after}\n"
        ));
        let error = refusal(&server, &[(variable, file.path().to_str().unwrap())]);
        assert!(
            error.contains(cause) && !error.contains("hunter2"),
            "{error}"
        );
    }
}

#[tokio::test]
async fn keys_in_the_environment_need_no_usable_profile() {
    let server = Server::start().await;
    for text in ["[profile own]\nsso_session = company\n", "no profile"] {
        let config = file_with(text);
        let variables = [
            ("AWS_CONFIG_FILE", config.path().to_str().unwrap()),
            ("AWS_PROFILE", "own"),
            ("AWS_ACCESS_KEY_ID", "KEYS"),
            ("AWS_SECRET_ACCESS_KEY", "s"),
        ];
        let bucket = open(options(&server, &variables, false));
        assert_reads_as(&server, &bucket, "=KEYS/").await;
    }
}

#[tokio::test]
async fn a_failing_source_is_named_without_its_token() {
    let server = Server::start().await;
    let secret = "token-of-the-pod";
    let token = file_with(secret);
    let path = token.path().to_str().unwrap();
    let echo =
        format!("<Error><Code>InvalidIdentityToken</Code><Message>{secret}</Message></Error>");
    server.on("POST /sts", [reply(400, &echo)]);
    server.on(secret, [reply(401, secret)]);
    let role = ("AWS_ROLE_ARN", "r");
    let container_token = (CONTAINER_TOKEN, secret);
    for (variables, cause) in [
        (
            [(WEB_TOKEN_FILE, path), role],
            "web identity: cannot assume the role r",
        ),
        (
            [(WEB_TOKEN_FILE, "/absent"), role],
            "web identity: cannot read the token file /absent",
        ),
        (
            [(FULL_URI, &server.endpoint), container_token],
            "container's service: GET http://127.0.0.1",
        ),
        (
            [(FULL_URI, "no address"), container_token],
            "container's service",
        ),
        (
            [(FULL_URI, "127.0.0.1:9"), container_token],
            "container's service",
        ),
    ] {
        let bucket = open(options(&server, &variables, false));
        let error = bucket.get("k").await.unwrap_err();
        assert!(error.to_string().contains(cause), "{error}");
        assert!(!format!("{error:?}").contains(secret), "{error:?}");
        assert_eq!(error.kind(), BucketErrorKind::Credentials);
        assert_eq!(
            error.misconfiguration(),
            Some(Misconfiguration::BadCredentials),
            "{error}"
        );
    }
    assert!(server.requests("/latest/").is_empty());
    assert!(server.requests("/b/k").is_empty());
}
