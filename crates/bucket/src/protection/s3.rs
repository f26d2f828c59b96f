//! Reads the object lock, versioning and lifecycle settings of an S3 bucket.

use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};

use super::settings::{OldVersions, Protection, overlaps};
use crate::bucket::Bucket;
use crate::error::BucketError;
use crate::protection::request::read_setting;
use crate::rest::Rest;

pub(super) async fn read(bucket: &Bucket, rest: &Rest) -> Result<Protection, BucketError> {
    let (lock, versioning, lifecycle) = futures::try_join!(
        document::<ObjectLock>(bucket, rest, "object-lock"),
        document::<Versioning>(bucket, rest, "versioning"),
        document::<Lifecycle>(bucket, rest, "lifecycle"),
    )?;
    let mut protection = Protection::default();
    let reads = [
        (lock.is_none(), "s3:GetBucketObjectLockConfiguration"),
        (versioning.is_none(), "s3:GetBucketVersioning"),
        (lifecycle.is_none(), "s3:GetLifecycleConfiguration"),
    ];
    protection.unreadable.extend(
        reads
            .iter()
            .filter_map(|(has_failed, name)| has_failed.then_some(name)),
    );
    let rules = lifecycle.iter().flat_map(|lifecycle| &lifecycle.rule);
    let harmful = rules.filter_map(|rule| rule.harm(&bucket.path_prefix("")));
    protection.harmful_rules = harmful.collect();
    if lock.is_some_and(|lock| !lock.rule.default_retention.mode.is_empty()) {
        protection.lock = Some("object lock with a default retention");
    } else if versioning.is_some_and(|versioning| versioning.status == "Enabled") {
        let expires = |rule: &Rule| rule.expires_old_versions(&bucket.path_prefix(""));
        protection.old_versions = Some(match lifecycle {
            Some(lifecycle) if lifecycle.rule.iter().any(expires) => OldVersions::Expire,
            Some(_) => OldVersions::Remain,
            None => OldVersions::Unknown,
        });
    }
    Ok(protection)
}

async fn document<T: Default + DeserializeOwned + Send>(
    bucket: &Bucket,
    rest: &Rest,
    name: &str,
) -> Result<Option<T>, BucketError> {
    let url = rest.url("", &[(name, "")]);
    read_setting(bucket, || rest.get_xml(&url)).await
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct ObjectLock {
    rule: LockRule,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct LockRule {
    default_retention: Retention,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Retention {
    mode: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Versioning {
    status: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Lifecycle {
    rule: Vec<Rule>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Rule {
    #[serde(rename = "ID")]
    id: String,
    status: String,
    /// Older rules have a prefix instead of a filter.
    prefix: String,
    filter: Filter,
    noncurrent_version_expiration: Option<Expiration>,
    expiration: Action,
    transition: Vec<Action>,
}

/// An expiration or a transition of current objects.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Action {
    days: Option<String>,
    date: Option<String>,
    storage_class: String,
}

/// An object in one of these classes cannot be read before it is restored.
const ARCHIVES: [&str; 2] = ["GLACIER", "DEEP_ARCHIVE"];

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Filter {
    prefix: String,
    tag: Vec<IgnoredAny>,
    object_size_less_than: u64,
    and: Option<Box<Filter>>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Expiration {
    newer_noncurrent_versions: u32,
}

impl Rule {
    /// Describes the rule if it deletes or archives current objects under `prefix`.
    fn harm(&self, prefix: &str) -> Option<String> {
        let mut classes = self
            .transition
            .iter()
            .map(|transition| transition.storage_class.as_str());
        let verb = if self.expiration.days.is_some() || self.expiration.date.is_some() {
            "deletes"
        } else {
            classes
                .any(|class| ARCHIVES.contains(&class))
                .then_some("archives")?
        };
        let applies = overlaps(&self.prefix, prefix) && self.filter.may_match(prefix);
        (applies && self.status == "Enabled").then(|| format!("rule '{}' {verb} objects", self.id))
    }

    fn expires_old_versions(&self, prefix: &str) -> bool {
        // A segment object has one version, so a rule that keeps some versions never removes it.
        let expiration = self.noncurrent_version_expiration.as_ref();
        expiration.is_some_and(|expiration| expiration.newer_noncurrent_versions == 0)
            && self.status == "Enabled"
            && prefix.starts_with(&self.prefix)
            && self.filter.covers(prefix)
    }
}

impl Filter {
    /// Our objects have no tags.
    fn may_match(&self, prefix: &str) -> bool {
        overlaps(&self.prefix, prefix)
            && self.tag.is_empty()
            && self.and.as_ref().is_none_or(|and| and.may_match(prefix))
    }

    fn covers(&self, prefix: &str) -> bool {
        prefix.starts_with(&self.prefix)
            && self.tag.is_empty()
            && self.object_size_less_than == 0
            && self.and.as_ref().is_none_or(|and| and.covers(prefix))
    }
}
