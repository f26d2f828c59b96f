use super::*;
use crate::record::{decode_records, encode_records};
use crate::tests::fixtures::{apply, brokers};

const BYTES: &str = "producer_byte_rate";

/// `entity` has the form `user=a,client-id`, where a type without a name is the default.
fn entry(entity: &str, changes: &[(&str, Option<f64>)]) -> QuotaAlteration {
    let part = |part: &str| match part.split_once('=') {
        Some((kind, name)) => (kind.to_owned(), Some(name.to_owned())),
        None => (part.to_owned(), None),
    };
    let change = |(key, value): &(&str, Option<f64>)| ((*key).into(), value.map(QuotaValue::new));
    QuotaAlteration {
        entity: entity.split_terminator(',').map(part).collect(),
        changes: changes.iter().map(change).collect(),
    }
}

fn request(entries: Vec<QuotaAlteration>) -> AlterQuotas {
    AlterQuotas {
        entries,
        validate_only: false,
    }
}

fn altered(image: &Image, entries: Vec<QuotaAlteration>) -> Image {
    let (records, results) = alter(image, &request(entries)).unwrap();
    assert!(results.iter().all(Result::is_ok), "{results:?}");
    assert_eq!(decode_records(&encode_records(&records)).unwrap(), records);
    apply(image, &records)
}

#[test]
fn the_most_specific_entity_wins_for_each_key() {
    let order = [
        "user=a,client-id=c",
        "client-id,user=a",
        "user=a",
        "user,client-id=c",
        "user,client-id",
        "user",
        "client-id=c",
        "client-id",
    ];
    let ranked = order.iter().zip(1..);
    let all = ranked
        .clone()
        .map(|(entity, rank)| entry(entity, &[(BYTES, Some(f64::from(rank)))]));
    let mut image = altered(&brokers(1), all.collect());
    image = altered(
        &image,
        vec![entry("client-id", &[("request_percentage", Some(0.5))])],
    );
    for (entity, rank) in ranked {
        let quotas = image.quotas().of_client("a", "c");
        let quota = quotas[&QuotaKey::ProducerByteRate];
        assert_eq!(
            (quota.value, quota.is_per_user, quota.is_per_client_id),
            (
                f64::from(rank),
                entity.contains("user"),
                entity.contains("client-id")
            )
        );
        assert_eq!(quotas[&QuotaKey::RequestPercentage].value, 0.5);
        image = altered(&image, vec![entry(entity, &[(BYTES, None)])]);
    }
    assert_eq!(image.quotas().iter().count(), 1);
}

#[test]
fn ip_entities_keep_their_spelling_also_in_snapshots() {
    let rate = |entity, rate| entry(entity, &[("connection_creation_rate", Some(rate))]);
    let entries = vec![
        rate("ip=0:0:0:0:0:0:0:1", 1.0),
        rate("ip=example.org", 2.0),
        rate("ip", 3.0),
    ];
    let mut records = Vec::new();
    altered(&brokers(1), entries).for_each_record(|record| records.push(record));
    let image = Image::empty("cluster").after(&records).unwrap();
    assert_eq!(
        image.quotas().ip_names(),
        ["0:0:0:0:0:0:0:1", "example.org"]
    );
    let rates = [Some("::1"), Some("example.org"), None].map(|name| image.quotas().of_ip(name));
    assert_eq!(rates, [None, Some(2.0), Some(3.0)]);
}

#[test]
fn an_invalid_entry_changes_nothing_and_fails_alone() {
    let valid = ("consumer_byte_rate", Some(1.0));
    let entities = [
        "",
        "group=g",
        "user=",
        "user=a,user=b",
        "user=a,ip",
        "user=x",
        "user=x",
    ];
    let mut entries: Vec<_> = entities
        .iter()
        .map(|entity| entry(entity, &[valid]))
        .collect();
    entries.push(entry("ip", &[valid]));
    entries.push(entry("ip=::1", &[("connection_creation_rate", Some(3e9))]));
    let values = [0.0, -1.0, 1.5, 1e19, f64::NAN, f64::INFINITY].map(|value| (BYTES, Some(value)));
    let keys = [
        valid,
        ("other", Some(1.0)),
        ("connection_creation_rate", Some(1.0)),
    ];
    for (at, change) in values.into_iter().chain(keys).enumerate() {
        entries.push(entry(&format!("user={at}"), &[valid, change]));
    }
    entries.push(entry("user=good", &[valid, ("other", None), (BYTES, None)]));
    let (records, mut results) = alter(&brokers(1), &request(entries.clone())).unwrap();
    assert_eq!((records.len(), results.pop()), (1, Some(Ok(()))));
    for (result, entry) in results.iter().zip(&entries) {
        assert!(
            matches!(result, Err(RequestError::InvalidRequest(_))),
            "{entry:?}"
        );
    }
}

#[test]
fn validation_writes_nothing() {
    let image = brokers(1);
    let mut request = request(vec![entry("user", &[(BYTES, Some(1.0))])]);
    request.validate_only = true;
    assert_eq!(alter(&image, &request), Ok((Vec::new(), vec![Ok(())])));
}
