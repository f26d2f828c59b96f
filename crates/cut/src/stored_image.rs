//! The metadata object of a cut: which records it has, and their encryption.

use strandline_config::{
    BrokerConfig, DynamicConfigs, Overrides, TopicConfig, TopicKind, may_be_secret,
};
use strandline_metadata::{
    ConfigResourceType, DecodeError, Image, Record, decode_records, encode_records, floor,
};
use strandline_security::{seal, unseal};
use strandline_types::Retention;

const PLAIN: u8 = 0;
const SEALED: u8 = 1;

/// Why the metadata object cannot be decoded, although its checksum is right.
#[derive(Debug, thiserror::Error)]
pub enum ImageError {
    /// The object is encrypted, and the caller has no secret.
    #[error("the cut's metadata is encrypted: set strandline.recovery.secret")]
    NoSecret,
    /// The object was encrypted with another secret.
    #[error("strandline.recovery.secret does not decrypt the cut's metadata")]
    WrongSecret,
    /// The encoding or a record is unknown.
    #[error("the cut's metadata is newer than this program ({0}): use a newer release")]
    Newer(String),
}

/// Encodes the image's records. Without encryption, a password setting keeps only its name, and
/// an import loses its credentials.
pub fn encode(image: &Image, is_encrypted: bool) -> Vec<u8> {
    let mut records = image.records();
    records.retain_mut(|record| match record {
        // A registration holds the token with which a broker proves its identity.
        Record::RegisterBroker(_)
        | Record::BrokerRegistrationChange(_)
        | Record::BrokerDrain(_)
        | Record::BrokerHealth(_)
        | Record::BrokerRetention(_)
        | Record::BrokerDefaults(_)
        | Record::Balance(_)
        | Record::Cut(_) => false,
        Record::Config(setting) if setting.resource.kind == ConfigResourceType::Broker => {
            setting
                .value
                .take_if(|_| !is_encrypted && may_be_secret(&setting.name));
            true
        }
        Record::Import(Some(import)) => {
            import
                .access
                .take_if(|access| !is_encrypted && !access.0.is_empty());
            true
        }
        _ => true,
    });
    encode_records(&records)
}

/// Returns the content of the object.
pub fn wrap(records: Vec<u8>, secret: Option<&str>) -> Option<Vec<u8>> {
    Some(match secret {
        None => [&[PLAIN], &records[..]].concat(),
        Some(secret) => [
            &[SEALED],
            &seal(secret, strandline_env::random(), records)?[..],
        ]
        .concat(),
    })
}

/// Reverses [`encode`] and [`wrap`]. Metadata from below the floor is lifted to it (U-3).
pub fn decode(object: &[u8], secret: Option<&str>) -> Result<Vec<Record>, ImageError> {
    let records = match object.split_first() {
        Some((&PLAIN, records)) => decode_records(records),
        Some((&SEALED, sealed)) => {
            let records = unseal(secret.ok_or(ImageError::NoSecret)?, sealed);
            decode_records(&records.ok_or(ImageError::WrongSecret)?)
        }
        _ => return Err(ImageError::Newer("its encoding is unknown".to_owned())),
    };
    let mut records = records.map_err(|error: DecodeError| ImageError::Newer(error.to_string()))?;
    floor::lift(&mut records);
    Ok(records)
}

/// Returns the retention of a topic without settings.
pub fn default_retention(config: &BrokerConfig) -> Retention {
    let (topic, _) = TopicConfig::resolve_stored(&Overrides::new(), config, TopicKind::User);
    Retention {
        ms: topic.retention_ms,
        bytes: topic.retention_bytes,
    }
}

/// Returns the default retention in the node's own settings, without the dynamic ones.
pub fn own_retention(config: &BrokerConfig) -> Retention {
    default_retention(&config.with_dynamic(&DynamicConfigs::default()).0)
}

#[cfg(test)]
mod tests {
    use strandline_metadata::{ConfigRecord, ConfigResource};

    use super::*;

    #[test]
    fn a_password_setting_is_saved_only_with_encryption() {
        let setting = |name: &str, value: Option<&str>| {
            Record::Config(ConfigRecord {
                resource: ConfigResource::default_broker(),
                name: name.to_owned(),
                value: value.map(str::to_owned),
            })
        };
        let plain = "log.retention.ms";
        let password = "ssl.key.password";
        let all = [setting(plain, Some("1")), setting(password, Some("MARK"))];
        let image = Image::empty("cluster").after(&all).unwrap();
        let saved = |secret: Option<&str>| {
            let object = wrap(encode(&image, secret.is_some()), secret).unwrap();
            assert!(!object.windows(4).any(|window| window == b"MARK"));
            let mut records = decode(&object, secret).unwrap();
            assert!(
                matches!(records.pop(), Some(Record::FeatureLevel(lifted)) if lifted.level == 4)
            );
            records
        };
        assert_eq!(saved(Some("secret")), all);
        assert_eq!(
            saved(None),
            [setting(plain, Some("1")), setting(password, None)]
        );
        assert!(matches!(
            decode(&[PLAIN, 120, 0, 0], None),
            Err(ImageError::Newer(_))
        ));
    }
}
