//! Tests the quota APIs and throttling. The quotas are so small that a slow machine repays nothing.

use std::time::{Duration, Instant};

use m::alter_client_quotas_request::{EntityData, EntryData, OpData};
use m::describe_client_quotas_request::ComponentData;

use super::*;

const USER: (&str, Option<&str>) = ("user", Some("ANONYMOUS"));

fn alter(
    broker: &Broker,
    version: i16,
    entity: &[(&str, Option<&str>)],
    key: &str,
    value: f64,
) -> i16 {
    let part = |(kind, name): &(&str, Option<&str>)| {
        EntityData::default()
            .with_entity_type(text(*kind))
            .with_entity_name(name.map(text))
    };
    let op = OpData::default()
        .with_key(text(key))
        .with_value(value)
        .with_remove(value == 0.0);
    let entry = EntryData::default()
        .with_entity(entity.iter().map(part).collect())
        .with_ops(vec![op]);
    let request = m::AlterClientQuotasRequest::default().with_entries(vec![entry]);
    let response: m::AlterClientQuotasResponse = broker.call(version, &request);
    assert_eq!(response.entries[0].entity.len(), entity.len());
    response.entries[0].error_code
}

#[test]
fn quotas_are_filtered_in_every_version_and_survive_a_kill() {
    let broker = Broker::start(&[]);
    let a = ("user", Some("a"));
    let any_id = ("client-id", None);
    for version in versions("AlterClientQuotas") {
        let entities = [&[a][..], &[any_id, a], &[("user", None)], &[]];
        let codes = entities.iter().zip(1..).map(|(entity, value)| {
            alter(
                &broker,
                version,
                entity,
                "producer_byte_rate",
                f64::from(value),
            )
        });
        assert_eq!(codes.collect::<Vec<_>>(), [0, 0, 0, 42]);
    }
    let broker = broker.kill_and_restart(&[]);
    for version in versions("DescribeClientQuotas") {
        let describe = |kind: &str, match_type, name: Option<&str>, strict| {
            let component = ComponentData::default()
                .with_entity_type(text(kind))
                .with_match_type(match_type)
                .with_match(name.map(text));
            let request = m::DescribeClientQuotasRequest::default()
                .with_components(vec![component])
                .with_strict(strict);
            let response: m::DescribeClientQuotasResponse = broker.call(version, &request);
            let entries = response.entries.ok_or(response.error_code)?;
            Ok(entries.iter().map(|entry| entry.values[0].value).collect())
        };
        assert_eq!(describe("user", 0, Some("a"), false), Ok(vec![1.0, 2.0]));
        assert_eq!(describe("user", 0, Some("a"), true), Ok(vec![1.0]));
        assert_eq!(describe("user", 1, None, false), Ok(vec![3.0]));
        assert_eq!(describe("client-id", 2, None, false), Ok(vec![2.0]));
        assert_eq!(describe("user", 0, None, false), Err(42_i16));
        assert_eq!(describe("group", 2, None, false), Err(35));
    }
}

#[test]
fn the_last_name_of_a_type_and_the_first_entry_of_an_entity_count() {
    let broker = Broker::start(&[]);
    let user = |name| {
        EntityData::default()
            .with_entity_type(text("user"))
            .with_entity_name(Some(text(name)))
    };
    let entry = |entity, value| {
        let op = OpData::default()
            .with_key(text("producer_byte_rate"))
            .with_value(value);
        EntryData::default().with_entity(entity).with_ops(vec![op])
    };
    let entries = vec![
        entry(vec![user("a"), user("b")], 1.0),
        entry(vec![user("b")], 2.0),
        entry(vec![user("c")], 3.0),
    ];
    let request = m::AlterClientQuotasRequest::default().with_entries(entries);
    let response: m::AlterClientQuotasResponse = broker.call(1, &request);
    let results = response
        .entries
        .iter()
        .map(|entry| (entry.entity.len(), entry.error_code));
    assert_eq!(results.collect::<Vec<_>>(), [(1, 42), (1, 0)]);
    let response: m::DescribeClientQuotasResponse =
        broker.call(1, &m::DescribeClientQuotasRequest::default());
    let stored = response.entries.iter().flatten();
    let stored = stored.map(|entry| {
        (
            entry.entity[0].entity_name.as_deref(),
            entry.values[0].value,
        )
    });
    assert_eq!(
        stored.collect::<Vec<_>>(),
        [(Some("b"), 1.0), (Some("c"), 3.0)]
    );
}

// W-9, F-46
#[test]
fn a_throttled_fetch_has_no_data_and_keeps_its_session() {
    let broker = Broker::start(&[]);
    create_topic(&broker, 7, "t", 1);
    produce(&broker, 9, "t", batch(Compression::None, 10, 0));
    let full = fetch_request(&broker, 12, "t", 0).with_session_epoch(0);
    let first: m::FetchResponse = broker.call(12, &full);
    assert_eq!((first.throttle_time_ms, first.responses.len()), (0, 1));
    // The batch is larger than the burst, so even the first fetch under the quota is throttled.
    assert_eq!(alter(&broker, 1, &[USER], "consumer_byte_rate", 1.0), 0);
    let next = |epoch| {
        full.clone()
            .with_session_id(first.session_id)
            .with_session_epoch(epoch)
    };
    for (request, session_id) in [(next(1), first.session_id), (full.clone(), 0)] {
        let response: m::FetchResponse = broker.call(12, &request);
        // The time covers the whole debt, as in Kafka.
        assert!(response.throttle_time_ms > 60_000 && response.responses.is_empty());
        assert_eq!((response.error_code, response.session_id), (0, session_id));
    }
    for version in versions("Fetch") {
        assert!(fetch(&broker, version, "t", 0).throttle_time_ms > 0);
    }
    assert_eq!(alter(&broker, 1, &[USER], "consumer_byte_rate", 0.0), 0);
    let response: m::FetchResponse = broker.call(12, &next(2));
    assert_eq!((response.error_code, response.responses.len()), (0, 1));
}

// D-10
#[test]
fn mutations_are_rejected_in_new_versions_and_only_throttled_in_old_ones() {
    let broker = Broker::start(&[]);
    assert_eq!(
        alter(
            &broker,
            1,
            &[("client-id", None)],
            "controller_mutation_rate",
            0.001
        ),
        0
    );
    let create = |version, name, partitions| {
        let response = create_topic(&broker, version, name, partitions);
        (response.topics[0].error_code, response.throttle_time_ms > 0)
    };
    assert_eq!(create(7, "invalid!", 5), (17, false));
    assert_eq!(
        [create(7, "a", 2), create(7, "a", 2)],
        [(0, false), (36, false)]
    );
    assert_eq!(
        [create(6, "b", 1), create(5, "b", 1)],
        [(89, true), (0, true)]
    );
    for (version, code) in [(3, 89), (2, 0)] {
        let topic = m::create_partitions_request::CreatePartitionsTopic::default()
            .with_name(topic_name("a"))
            .with_count(3)
            .with_assignments(None);
        let request = m::CreatePartitionsRequest::default().with_topics(vec![topic]);
        let response: m::CreatePartitionsResponse =
            broker.call(version, &request.with_timeout_ms(30_000));
        assert!(response.results[0].error_code == code && response.throttle_time_ms > 0);
    }
    for (version, code) in [(5, 89), (4, 0)] {
        let request = m::DeleteTopicsRequest::default().with_topic_names(vec![topic_name("a")]);
        let response: m::DeleteTopicsResponse =
            broker.call(version, &request.with_timeout_ms(30_000));
        assert!(response.responses[0].error_code == code && response.throttle_time_ms > 0);
    }
    let topic =
        m::metadata_request::MetadataRequestTopic::default().with_name(Some(topic_name("auto")));
    let request = m::MetadataRequest::default().with_topics(Some(vec![topic]));
    let response: m::MetadataResponse = broker.call(9, &request);
    assert!(response.throttle_time_ms > 0);
}

// W-9
#[test]
fn request_time_throttles_for_one_window_even_if_requests_are_pipelined() {
    let broker = Broker::start(&[]);
    assert_eq!(alter(&broker, 1, &[USER], "request_percentage", 1e-9), 0);
    let mut connection = broker.connect();
    let began = Instant::now();
    connection.send_bytes(&client::frame(3, 3, 1, &[0; 4]).repeat(2));
    for _ in 0..2 {
        let response: m::MetadataResponse = connection.receive(3, 0);
        assert_eq!(response.throttle_time_ms, 1000);
    }
    assert!(began.elapsed() >= Duration::from_secs(1));
}

// W-9
#[test]
fn removing_a_quota_ends_the_mute() {
    let broker = Broker::start(&[]);
    assert_eq!(alter(&broker, 1, &[USER], "producer_byte_rate", 1.0), 0);
    let topic =
        m::produce_request::TopicProduceData::default().with_name(topic_name(&"t".repeat(200)));
    let request = m::ProduceRequest::default()
        .with_acks(1)
        .with_topic_data(vec![topic]);
    let mut connection = broker.connect();
    let mut throttle_ms = || {
        connection
            .call::<_, m::ProduceResponse>(9, &request)
            .throttle_time_ms
    };
    assert!(throttle_ms() > 100_000);
    assert_eq!(alter(&broker, 1, &[USER], "producer_byte_rate", 0.0), 0);
    assert_eq!(throttle_ms(), 0);
}
