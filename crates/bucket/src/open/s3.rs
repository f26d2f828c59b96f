//! Builds the client for S3 and S3-compatible stores.

use std::sync::Arc;

use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey};

use super::signing::YieldingHashes;
use crate::environment::Environment;
use crate::options::{BucketOptions, ServerSideEncryption};
use crate::profile::{self, Profile};
use crate::rest::{Rest, Signer};
use crate::transport::{Transport, failure, no_retries};

pub(super) fn open(
    bucket: &str,
    options: &BucketOptions,
) -> object_store::Result<(AmazonS3, Rest)> {
    let (s3, env) = (&options.s3, &options.environment);
    let profile = profile::load(|name| env.get(name));
    let region = (s3.region.clone())
        .or_else(|| env.get("AWS_REGION"))
        .or_else(|| env.get("AWS_DEFAULT_REGION"))
        .or_else(|| profile.region.clone())
        .unwrap_or_else(|| "us-east-1".to_owned());
    let endpoint = (s3.endpoint.clone())
        .or_else(|| env.get("AWS_ENDPOINT_URL_S3"))
        .or_else(|| env.get("AWS_ENDPOINT_URL"))
        .or_else(|| env.get("AWS_ENDPOINT"))
        .unwrap_or_else(|| format!("https://s3.{region}.amazonaws.com"));
    let (endpoint, is_virtual_hosted) = address(&endpoint, bucket, s3.path_style);
    let bucket_url = if is_virtual_hosted {
        endpoint.clone()
    } else {
        format!("{endpoint}/{bucket}")
    };
    let transport = Transport::new(&bucket_url, options)?;
    let builder = with_credentials(env, profile)?;
    let builder = match &s3.server_side_encryption {
        ServerSideEncryption::None => builder,
        ServerSideEncryption::Aes256 => encryption(builder, "AES256")?,
        ServerSideEncryption::Kms { key: None } => encryption(builder, "aws:kms")?,
        ServerSideEncryption::Kms { key: Some(key) } => builder.with_sse_kms_encryption(key),
    };
    let store = builder
        .with_bucket_name(bucket)
        .with_region(&region)
        .with_crypto_provider(Arc::new(YieldingHashes))
        .with_config(AmazonS3ConfigKey::S3Endpoint, &endpoint)
        .with_virtual_hosted_style_request(is_virtual_hosted)
        .with_client_options(transport.options.clone())
        .with_http_connector(transport.clone())
        .with_retry(no_retries())
        .build()?;
    let rest = Rest {
        client: transport.client,
        signer: Signer::S3 {
            credentials: Arc::clone(store.credentials()),
            region,
        },
        endpoint,
        bucket_name: bucket.to_owned(),
        bucket_url,
    };
    Ok((store, rest))
}

fn with_credentials(env: &Environment, profile: Profile) -> object_store::Result<AmazonS3Builder> {
    let mut builder = AmazonS3Builder::new();
    for (key, value) in env.settings("AWS_") {
        builder = builder.with_config(key, value);
    }
    if env.get("AWS_ACCESS_KEY_ID").is_some() || env.get("AWS_WEB_IDENTITY_TOKEN_FILE").is_some() {
        return Ok(builder);
    }
    // Ignoring the setting would make the broker act as another identity.
    if let Some(setting) = profile.unsupported {
        return Err(failure(format!(
            "the AWS profile uses {setting}, which is not supported: use keys, web identity or the instance's role, and select a profile without it with AWS_PROFILE"
        )));
    }
    if let (Some(id), Some(secret)) = (profile.access_key_id, profile.secret_access_key) {
        builder = builder
            .with_access_key_id(id)
            .with_secret_access_key(secret);
        if let Some(token) = profile.session_token {
            builder = builder.with_token(token);
        }
    }
    Ok(builder)
}

fn encryption(builder: AmazonS3Builder, value: &str) -> object_store::Result<AmazonS3Builder> {
    let key: AmazonS3ConfigKey = "aws_server_side_encryption".parse()?;
    Ok(builder.with_config(key, value))
}

/// Returns the endpoint URL and whether requests are virtual-hosted, with the bucket in the host
/// name. IP addresses and `localhost` always use path style.
fn address(endpoint: &str, bucket: &str, path_style: bool) -> (String, bool) {
    let endpoint = endpoint.trim_end_matches('/');
    let (scheme, host) = endpoint.split_once("://").unwrap_or(("https", endpoint));
    let name = host.rsplit_once(':').map_or(host, |(name, _)| name);
    let no_name =
        name == "localhost" || name.starts_with('[') || name.parse::<std::net::Ipv4Addr>().is_ok();
    // A wildcard certificate covers only one label of a host name.
    let has_no_certificate = scheme == "https" && bucket.contains('.');
    if path_style || no_name || has_no_certificate {
        (format!("{scheme}://{host}"), false)
    } else {
        (format!("{scheme}://{bucket}.{host}"), true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn virtual_hosted_style_requires_a_host_name() {
        let at = |endpoint, path_style| address(endpoint, "b", path_style);
        assert_eq!(
            at("http://127.0.0.1:8333/", false),
            ("http://127.0.0.1:8333".into(), false)
        );
        assert_eq!(
            at("http://localhost:1", false),
            ("http://localhost:1".into(), false)
        );
        assert_eq!(
            at("http://[::1]:1", false),
            ("http://[::1]:1".into(), false)
        );
        assert_eq!(
            at("https://s3.x.org", false),
            ("https://b.s3.x.org".into(), true)
        );
        assert_eq!(
            at("https://s3.x.org:9000", true),
            ("https://s3.x.org:9000".into(), false)
        );
        assert_eq!(
            address("https://s3.x.org", "a.b", false),
            ("https://s3.x.org".into(), false)
        );
    }
}
