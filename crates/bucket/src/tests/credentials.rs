//! Tests that each cloud's roles and identities provide the credentials of a request.

use std::io::Write;
use std::sync::Arc;

use tempfile::NamedTempFile;

use super::server::{Server, object, reply};
use crate::{Bucket, BucketOptions};

const AWS_ROLE: &str = r#"{"AccessKeyId":"ROLE","SecretAccessKey":"s","Token":"t","Expiration":"2999-01-01T00:00:00Z"}"#;
const AZURE_TOKEN: &str =
    r#"{"access_token":"IDENTITY","expires_in":3600,"expires_on":"32472144000"}"#;

fn file_with(text: &str) -> NamedTempFile {
    let mut file = NamedTempFile::new().unwrap();
    file.write_all(text.as_bytes()).unwrap();
    file
}

fn open(server: &Server, url: &str, variables: &[(&str, &str)]) -> Arc<Bucket> {
    server.open(url, |options| {
        options.environment = variables.iter().copied().collect();
        options.s3.endpoint = Some(server.endpoint.clone());
        options.azure.endpoint = Some(server.endpoint.clone());
        options.azure.account = Some("a".into());
    })
}

async fn assert_reads_as(server: &Server, bucket: &Bucket, identity: &str) {
    server.on(identity, [object("v")]);
    assert_eq!(bucket.get("k").await.unwrap(), "v");
}

#[tokio::test]
async fn s3_uses_the_role_of_the_instance() {
    let server = Server::start().await;
    server.on("PUT /latest/api/token", [reply(200, "session")]);
    server.on("security-credentials/ ", [reply(200, "name")]);
    server.on("security-credentials/name", [reply(200, AWS_ROLE)]);
    let bucket = open(
        &server,
        "s3://b",
        &[("AWS_METADATA_ENDPOINT", &server.endpoint)],
    );
    assert_reads_as(&server, &bucket, "Credential=ROLE/").await;
}

#[tokio::test]
async fn s3_uses_the_identity_of_the_pod() {
    let (server, token) = (Server::start().await, file_with("pod"));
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

#[test]
fn s3_refuses_a_profile_that_would_act_as_another_identity() {
    let config = file_with("[default]\nrole_arn = arn:aws:iam::1:role/r\n");
    let options = BucketOptions {
        environment: [("AWS_CONFIG_FILE", config.path().to_str().unwrap())]
            .into_iter()
            .collect(),
        ..BucketOptions::default()
    };
    let error = Bucket::open("s3://b", options, &mut Default::default()).unwrap_err();
    assert!(format!("{error:?}").contains("role_arn"), "{error:?}");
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
    let (server, token) = (Server::start().await, file_with("federated"));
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
