//! Converts the `strandline.store.*` settings into the options of the bucket client.

use strandline_config::BrokerConfig;
use strandline_env::Clock;

use crate::{AzureOptions, BucketOptions, GcsOptions, Role, S3Options, ServerSideEncryption};

/// Builds the bucket's connection options from the settings.
pub fn bucket_options(config: &BrokerConfig, clock: &Clock) -> BucketOptions {
    let ours = &config.strandline;
    BucketOptions {
        clock: clock.clone(),
        s3: S3Options {
            endpoint: ours.store_s3_endpoint.clone(),
            region: ours.store_s3_region.clone(),
            path_style: ours.store_s3_path_style_access,
            role: ours.store_s3_role_arn.clone().map(|arn| Role {
                arn,
                external_id: ours.store_s3_role_external_id.clone(),
                ..Role::default()
            }),
            // Parsing cannot fail, because the value was validated when the settings were loaded.
            server_side_encryption: ours
                .store_s3_server_side_encryption
                .parse()
                .unwrap_or(ServerSideEncryption::None),
        },
        gcs: GcsOptions {
            endpoint: ours.store_gcs_endpoint.clone(),
            kms_key: ours.store_gcs_kms_key.clone(),
        },
        azure: AzureOptions {
            account: ours.store_azure_account.clone(),
            endpoint: ours.store_azure_endpoint.clone(),
            encryption_scope: ours.store_azure_encryption_scope.clone(),
        },
        proxy: ours
            .store_proxy_url
            .as_ref()
            .map(|url| url.expose().to_owned()),
        ..BucketOptions::default()
    }
}
