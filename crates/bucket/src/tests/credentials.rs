//! Tests that each cloud's roles and identities provide the credentials of a request.

use std::io::Write;
use std::sync::Arc;

use tempfile::NamedTempFile;

use super::server::{Reply, Server, object, reply, with_headers};
use crate::Bucket;

pub(super) const AWS_ROLE: &str = r#"{"AccessKeyId":"ROLE","SecretAccessKey":"s","Token":"t","Expiration":"2999-01-01T00:00:00Z"}"#;
const AZURE_TOKEN: &str =
    r#"{"access_token":"IDENTITY","expires_in":3600,"expires_on":"32472144000"}"#;

pub(super) fn file_with(text: &str) -> NamedTempFile {
    let mut file = NamedTempFile::new().unwrap();
    file.write_all(text.as_bytes()).unwrap();
    file
}

/// Returns the response of EC2's metadata server to the request that starts a session.
pub(super) fn metadata_token() -> Reply {
    with_headers(
        200,
        "x-aws-ec2-metadata-token-ttl-seconds: 21600\r\n",
        "session",
    )
}

pub(super) fn open(server: &Server, url: &str, variables: &[(&str, &str)]) -> Arc<Bucket> {
    server.open(url, |options| {
        options.environment = server.environment(variables);
        options.s3.endpoint = Some(server.endpoint.clone());
        options.azure.endpoint = Some(server.endpoint.clone());
        options.azure.account = Some("a".into());
    })
}

pub(super) async fn assert_reads_as(server: &Server, bucket: &Bucket, identity: &str) {
    server.on(identity, [object("v")]);
    assert_eq!(bucket.get("k").await.unwrap(), "v");
}

#[tokio::test]
async fn s3_uses_the_role_of_the_instance() {
    let server = Server::start().await;
    server.on("PUT /latest/api/token", [metadata_token()]);
    server.on("security-credentials/ ", [reply(200, "name")]);
    server.on("security-credentials/name", [reply(200, AWS_ROLE)]);
    let bucket = open(&server, "s3://b", &[]);
    assert_reads_as(&server, &bucket, "Credential=ROLE/").await;
}

#[tokio::test]
async fn s3_uses_the_identity_of_the_pod() {
    let server = Server::start().await;
    let token = file_with("pod");
    server.on("authorization: pod", [reply(200, AWS_ROLE)]);
    let variables = [
        ("AWS_CONTAINER_CREDENTIALS_FULL_URI", &*server.endpoint),
        (
            "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
            token.path().to_str().unwrap(),
        ),
    ];
    let bucket = open(&server, "s3://b", &variables);
    assert_reads_as(&server, &bucket, "Credential=ROLE/").await;
}

#[tokio::test]
async fn s3_uses_the_keys_of_the_chosen_profile() {
    let profile =
        |name, id| format!("[{name}]\naws_access_key_id = {id}\naws_secret_access_key = s\n");
    let file = file_with(&(profile("default", "USUAL") + &profile("broker", "CHOSEN")));
    let variables = [
        ("AWS_SHARED_CREDENTIALS_FILE", file.path().to_str().unwrap()),
        ("AWS_PROFILE", "broker"),
    ];
    let server = Server::start().await;
    let bucket = open(&server, "s3://b", &variables);
    assert_reads_as(&server, &bucket, "Credential=CHOSEN/").await;
}

#[tokio::test]
async fn azure_uses_the_managed_identity() {
    let server = Server::start().await;
    server.on("client_id=app", [reply(200, AZURE_TOKEN)]);
    let variables = [
        ("IDENTITY_ENDPOINT", &*server.endpoint),
        ("AZURE_CLIENT_ID", "app"),
    ];
    let bucket = open(&server, "az://b", &variables);
    assert_reads_as(&server, &bucket, "Bearer IDENTITY").await;
}

#[tokio::test]
async fn azure_uses_the_workload_identity() {
    let server = Server::start().await;
    let token = file_with("federated");
    server.on("POST /tenant/oauth2", [reply(200, AZURE_TOKEN)]);
    let variables = [
        ("AZURE_AUTHORITY_HOST", &*server.endpoint),
        ("AZURE_CLIENT_ID", "app"),
        ("AZURE_TENANT_ID", "tenant"),
        ("AZURE_FEDERATED_TOKEN_FILE", token.path().to_str().unwrap()),
    ];
    let bucket = open(&server, "az://b", &variables);
    assert_reads_as(&server, &bucket, "Bearer IDENTITY").await;
}

#[tokio::test]
async fn azure_uses_a_client_secret_a_key_or_a_signature() {
    let server = Server::start().await;
    server.on("POST /tenant/oauth2", [reply(200, AZURE_TOKEN)]);
    let client = [
        ("AZURE_AUTHORITY_HOST", &*server.endpoint),
        ("AZURE_CLIENT_ID", "app"),
        ("AZURE_TENANT_ID", "tenant"),
        ("AZURE_CLIENT_SECRET", "secret"),
    ];
    let connection = "AZURE_STORAGE_CONNECTION_STRING";
    for (variables, identity) in [
        (&client[..], "Bearer IDENTITY"),
        (&[("AZURE_STORAGE_KEY", "a2V5cw==")], "SharedKey a:"),
        (&[(connection, "AccountKey=a2V5cw==")], "SharedKey a:"),
        (
            &[(connection, "SharedAccessSignature=sv=1&sig=mine")],
            "sig=mine",
        ),
    ] {
        assert_reads_as(&server, &open(&server, "az://b", variables), identity).await;
    }
}

#[tokio::test]
async fn gcs_uses_the_key_file_of_a_service_account() {
    let account = serde_json::json!({
        "type": "service_account",
        "client_email": "broker@example.org",
        "private_key_id": "1",
        "private_key": include_str!("../../../security/testdata/broker-pkcs1.pem"),
    });
    let server = Server::start().await;
    let file = file_with(&account.to_string());
    let variables = [(
        "GOOGLE_APPLICATION_CREDENTIALS",
        file.path().to_str().unwrap(),
    )];
    // The key signs a JSON Web Token.
    assert_reads_as(&server, &open(&server, "gs://b", &variables), "Bearer eyJ").await;
}
