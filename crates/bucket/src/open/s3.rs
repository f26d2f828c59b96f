//! Builds the client for S3 and S3-compatible stores.

mod endpoints;
mod profile;
mod signing;

use std::sync::Arc;
use std::time::Duration;

use object_store::aws::{
    AmazonS3, AmazonS3Builder, AmazonS3ConfigKey as Key, AwsCredential, AwsCredentialProvider,
};
use object_store::client::HttpClient;
use object_store::{Certificate, Result, StaticCredentialProvider};

use super::credentials::{NoRole, guarded};
use super::reload::reloading;
use crate::environment::Environment;
use crate::error::full_message;
use crate::options::{BucketOptions, ServerSideEncryption};
use crate::rest::{Rest, Signer};
use crate::transport::{Transport, failure, no_retries};
use endpoints::Endpoints;
use profile::Profile;
use signing::Signing;

/// A container beyond the hop limit of EC2's metadata server connects, but gets no response.
const METADATA_TIMEOUT: Duration = Duration::from_secs(2);
const EXPRESS: &str = "it is a directory bucket of S3 Express, which has no ordered listing and keeps objects in one zone: use a general purpose bucket";

pub(super) fn open(bucket: &str, options: &BucketOptions) -> Result<(AmazonS3, Rest)> {
    let env = &options.environment;
    let profile = profile::load(|name| env.get(name));
    let (endpoints, region) = locate(bucket, options, &profile)?;
    let bucket_url = endpoints.bucket_url(&region);
    let bundle = env
        .get("AWS_CA_BUNDLE")
        .or_else(|| profile.ca_bundle.clone());
    let connect = |authorities| Transport::new(&bucket_url, options, authorities);
    let (transport, objection) = match bundle
        .map(|path| (read_authorities(&path).and_then(connect), path))
    {
        None => (connect(Vec::new())?, None),
        Some((Ok(transport), _)) => (transport, None),
        Some((Err(error), path)) => {
            let why = std::error::Error::source(&error).map_or_else(String::new, full_message);
            (
                connect(Vec::new())?,
                Some(format!(
                    "cannot use the certificates in {path} (AWS_CA_BUNDLE or the profile's ca_bundle): {why}"
                )),
            )
        }
    };
    let objection = endpoints
        .is_express()
        .then(|| EXPRESS.to_owned())
        .or(objection);
    let builder = from_environment(env, endpoints.token_service(&region))
        .with_bucket_name(bucket)
        .with_region(&region)
        .with_config(Key::S3Endpoint, &bucket_url)
        // With this style, the library uses the URL as it is.
        .with_virtual_hosted_style_request(true)
        .with_client_options(transport.options.clone())
        .with_http_connector(Transport {
            metadata_timeout: Some(METADATA_TIMEOUT),
            ..transport.clone()
        })
        .with_retry(no_retries());
    let credentials = guarded(credentials(&builder, options, profile)?, &options.clock);
    let is_anonymous = env.flag("AWS_SKIP_SIGNATURE") == Some(true);
    let found_region = Arc::default();
    let client = HttpClient::new(Signing {
        client: transport.client.clone(),
        credentials: (!is_anonymous).then(|| Arc::clone(&credentials)),
        endpoints,
        region,
        found_region: Arc::clone(&found_region),
        is_requester_paying: env.flag("AWS_REQUEST_PAYER") == Some(true)
            || env
                .get("AWS_REQUEST_PAYER")
                .is_some_and(|payer| payer.eq_ignore_ascii_case("requester")),
    });
    let rest = Rest {
        client: client.clone(),
        signer: Signer::S3 {
            found_region,
            objection,
        },
        endpoint: bucket_url.clone(),
        bucket_name: bucket.to_owned(),
        bucket_url,
    };
    let builder = with_encryption(builder, &options.s3.server_side_encryption)?
        .with_credentials(credentials)
        .with_skip_signature(true)
        .with_http_connector(Transport {
            client,
            ..transport
        });
    Ok((builder.build()?, rest))
}

/// Returns the configured region.
pub(super) fn region(bucket: &str, options: &BucketOptions) -> Result<String> {
    locate(
        bucket,
        options,
        &profile::load(|name| options.environment.get(name)),
    )
    .map(|location| location.1)
}

/// Returns the addresses and the configured region.
fn locate(bucket: &str, options: &BucketOptions, profile: &Profile) -> Result<(Endpoints, String)> {
    let s3 = &options.s3;
    let env = &options.environment;
    let region = (s3.region.clone())
        .or_else(|| env.get("AWS_REGION"))
        .or_else(|| env.get("AWS_DEFAULT_REGION"))
        .or_else(|| profile.region.clone())
        .unwrap_or_else(|| "us-east-1".to_owned());
    if region.contains(char::is_control) {
        return Err(failure(format!("{region:?} is not the name of a region")));
    }
    let endpoints = Endpoints {
        bucket: bucket.to_owned(),
        custom: (s3.endpoint.clone())
            .or_else(|| env.get("AWS_ENDPOINT_URL_S3"))
            .or_else(|| env.get("AWS_ENDPOINT_URL"))
            .or_else(|| env.get("AWS_ENDPOINT")),
        is_path_style: s3.path_style,
        is_fips: env
            .flag("AWS_USE_FIPS_ENDPOINT")
            .unwrap_or(profile.use_fips_endpoint),
    };
    Ok((endpoints, region))
}

fn read_authorities(path: &str) -> Result<Vec<Certificate>> {
    let text = std::fs::File::open(path).and_then(strandline_env::text::read_or_latin1);
    let found = Certificate::from_pem_bundle(text.map_err(failure)?.as_bytes())?;
    Some(found)
        .filter(|certificates| !certificates.is_empty())
        .ok_or_else(|| failure("the file has no certificate in PEM format"))
}

/// Reads the variables of AWS's own tools, then those of `object_store`. Later values win.
fn from_environment(env: &Environment, token_service: String) -> AmazonS3Builder {
    let mut builder = AmazonS3Builder::new().with_config(Key::StsEndpoint, token_service);
    if let Some(url) = env.get("AWS_EC2_METADATA_SERVICE_ENDPOINT") {
        builder = builder.with_metadata_endpoint(url.trim_end_matches('/'));
    }
    for (key, value) in env.settings("AWS_") {
        // `Signing` does the work of these two.
        if !matches!(key, Key::Checksum | Key::S3Express) {
            builder = builder.with_config(key, value);
        }
    }
    // The library then deletes single objects with DELETE.
    builder.with_disable_bulk_delete(true)
}

fn credentials(
    builder: &AmazonS3Builder,
    options: &BucketOptions,
    profile: Profile,
) -> Result<AwsCredentialProvider> {
    let env = options.environment.clone();
    let of_library = || Ok(Arc::clone(builder.clone().build()?.credentials()));
    if env.get("AWS_ACCESS_KEY_ID").is_some() || env.get("AWS_WEB_IDENTITY_TOKEN_FILE").is_some() {
        return of_library();
    }
    // Ignoring the setting would make the broker act as another identity.
    if let Some(setting) = profile.unsupported {
        return Err(failure(format!(
            "the AWS profile uses {setting}, which is not supported: use keys, web identity or the instance's role, and select a profile without it with AWS_PROFILE"
        )));
    }
    let container = [
        Key::ContainerCredentialsRelativeUri,
        Key::ContainerCredentialsFullUri,
    ];
    let is_container = container
        .iter()
        .any(|key| builder.get_config_value(key).is_some());
    let first = match keys(profile) {
        Some(keys) => keys,
        None if !is_container && env.flag("AWS_EC2_METADATA_DISABLED") == Some(true) => {
            Arc::new(NoRole)
        }
        None => of_library()?,
    };
    let files = profile::files(|name| env.get(name));
    Ok(reloading(first, files, &options.clock, move || {
        keys(profile::load(|name| env.get(name)))
    }))
}

fn keys(profile: Profile) -> Option<AwsCredentialProvider> {
    Some(Arc::new(StaticCredentialProvider::new(AwsCredential {
        key_id: profile
            .access_key_id
            .filter(|_| profile.unsupported.is_none())?,
        secret_key: profile.secret_access_key?,
        token: profile.session_token,
    })))
}

fn with_encryption(
    builder: AmazonS3Builder,
    wanted: &ServerSideEncryption,
) -> Result<AmazonS3Builder> {
    let name: Key = "aws_server_side_encryption".parse()?;
    Ok(match wanted {
        ServerSideEncryption::None => builder,
        ServerSideEncryption::Aes256 => builder.with_config(name, "AES256"),
        ServerSideEncryption::Kms { key: None } => builder.with_config(name, "aws:kms"),
        ServerSideEncryption::Kms { key: Some(key) } => builder.with_sse_kms_encryption(key),
    })
}
