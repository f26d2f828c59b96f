//! Broker settings under Kafka's names that we serve, one row each, with Kafka's defaults.
//!
//! The row is the single source: name, type, bounds, default, what it does. Settings that only
//! supply a topic's value are in `topic_defaults.rs`; those that we do not serve in `known.rs`.

use crate::def::ConfigType::{Int, List, Long, String as Text};
use crate::def::{boolean, derived, fraction, int, list, long, optional, short, string};
use crate::table::settings;

const GIB_MAX: i64 = i32::MAX as i64;

settings! {
    /// Typed broker settings under Kafka's names; the field is the name with `_` for `.`.
    ///
    /// Values that several settings decide together (listeners, directories, node id) are resolved
    /// in [`BrokerConfig`](crate::BrokerConfig): take them from there.
    pub struct BrokerSettings from KAFKA_SETTINGS;

    // Identity, listeners, directories.
    "Id of this broker, unique in the cluster."
    node_id: i32 = derived("node.id", Int, "`broker.id` if that is set, else 1").at_least(0);
    "Older name of `node.id`; -1 = not set."
    broker_id: i32 = int("broker.id", "-1").at_least(-1);
    "Rack or zone of this broker, shown in Metadata."
    broker_rack: Option<String> = optional("broker.rack", Text);
    "Where clients connect: `NAME://host:port`, separated by commas. An empty host means all interfaces, port 0 a free one."
    listeners: Vec<String> = list("listeners", "PLAINTEXT://127.0.0.1:9092").unlike_kafka("PLAINTEXT://:9092").dynamic();
    "What clients are told to connect to, by listener name; unset = `listeners`, with the host name of the machine for an empty host."
    advertised_listeners: Option<Vec<String>> = optional("advertised.listeners", List);
    "Security protocol of each listener name: `NAME:PROTOCOL`, separated by commas. Only PLAINTEXT is served yet."
    listener_security_protocol_map: String = string("listener.security.protocol.map", "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT").dynamic();
    "Name of the listener through which brokers send each other requests of the Kafka protocol; every broker of the cluster needs one of this name. Unset = the first listener of each broker."
    inter_broker_listener_name: Option<String> = optional("inter.broker.listener.name", Text);
    "Names of those of `listeners` where the nodes of the cluster reach each other; clients are not served there. One is used, and only with `controller.quorum.voters`; unset = `CONTROLLER`."
    controller_listener_names: Option<Vec<String>> = optional("controller.listener.names", List);
    "The nodes that vote on the metadata of the cluster: `id@host:port` of 1, 3 or 5 controller listeners, separated by commas, the same on every node. Empty = this node is a cluster by itself."
    controller_quorum_voters: Vec<String> = list("controller.quorum.voters", "");
    "What this node does: `broker` keeps records and serves clients, `controller` votes on the metadata. Unset = `broker`, and `controller` too if the node is one of `controller.quorum.voters`."
    process_roles: Option<Vec<String>> = optional("process.roles", List).list_of(&["broker", "controller"]);
    "How often a broker of a cluster tells the controller that it runs, in ms."
    broker_heartbeat_interval_ms: i32 = int("broker.heartbeat.interval.ms", "2000").at_least(1);
    "The controller fences a broker that it has not heard for this long, in ms. One whose process has ended is fenced at once."
    broker_session_timeout_ms: i32 = int("broker.session.timeout.ms", "9000").at_least(1);
    "Directories of the hot log, one folder per partition. A new partition goes where the fewest are; when a directory fails, those in it are offline and the others serve on."
    log_dir: Vec<String> = derived("log.dir", List, "`<strandline.data.dir>/log`").unlike_kafka("/tmp/kafka-logs");
    "Same as `log.dir`, and wins over it."
    log_dirs: Option<Vec<String>> = optional("log.dirs", List);
    "Directory of the cluster metadata."
    metadata_log_dir: String = derived("metadata.log.dir", Text, "`<strandline.data.dir>/metadata`");

    // Topics.
    "A Metadata request for an unknown topic creates it."
    auto_create_topics_enable: bool = boolean("auto.create.topics.enable", "true");
    "Topics may be deleted."
    delete_topic_enable: bool = boolean("delete.topic.enable", "true");
    "Partitions of a topic that is created without a number."
    num_partitions: i32 = int("num.partitions", "1").between(1, GIB_MAX);
    "Replicas of a topic that is created without a number."
    default_replication_factor: i32 = derived("default.replication.factor", Int, "3 with at least three brokers or voters, else 1").unlike_kafka("1").between(1, 32767);
    "Most partitions in one DescribeTopicPartitions response."
    max_request_partition_size_limit: i32 = int("max.request.partition.size.limit", "2000").at_least(1);

    // Connections and requests.
    "Largest request, in bytes."
    socket_request_max_bytes: i32 = int("socket.request.max.bytes", "104857600").at_least(1);
    "Memory for the requests and responses of all connections together, in bytes; what does not fit waits, and a client that stands still meanwhile loses its connection. An eighth of it is for requests between brokers, and three eighths for requests and responses above 2 MiB. -1 = no limit."
    queued_max_request_bytes: i64 = derived("queued.max.request.bytes", Long, "1/8 of the memory, at least twice `socket.request.max.bytes`").unlike_kafka("-1");
    "Idle connections are closed after this long, in ms; -1 = never."
    connections_max_idle_ms: i64 = long("connections.max.idle.ms", "600000");
    "Most connections of the broker."
    max_connections: i32 = int("max.connections", "2147483647").at_least(0).dynamic();
    "Most connections from one address."
    max_connections_per_ip: i32 = int("max.connections.per.ip", "2147483647").at_least(0).dynamic();
    "Most bytes in one Fetch response; a first batch that is larger is sent all the same."
    fetch_max_bytes: i32 = int("fetch.max.bytes", "57671680").at_least(1024);
    "Fetch sessions that are kept; 0 = none."
    max_incremental_fetch_session_cache_slots: i32 = int("max.incremental.fetch.session.cache.slots", "1000").at_least(0);

    // Replication.
    "The controller lets the first replica of each partition lead again, when it is in sync."
    auto_leader_rebalance_enable: bool = boolean("auto.leader.rebalance.enable", "true");
    "How often the controller looks for partitions that their first replica could lead and does not, in s."
    leader_imbalance_check_interval_seconds: i64 = long("leader.imbalance.check.interval.seconds", "300").at_least(1);
    "A follower that has not had everything for this long is no longer in sync, in ms."
    replica_lag_time_max_ms: i64 = long("replica.lag.time.max.ms", "30000").at_least(1);
    "Most bytes that a follower asks for of one partition; a first batch that is larger is sent all the same."
    replica_fetch_max_bytes: i32 = int("replica.fetch.max.bytes", "1048576").at_least(0);
    "Most bytes that a follower asks for at once."
    replica_fetch_response_max_bytes: i32 = int("replica.fetch.response.max.bytes", "10485760").at_least(0);
    "Bytes for which a leader answers a follower; with fewer it waits."
    replica_fetch_min_bytes: i32 = int("replica.fetch.min.bytes", "1").at_least(0);
    "How long a leader without news keeps a follower waiting, in ms."
    replica_fetch_wait_max_ms: i32 = int("replica.fetch.wait.max.ms", "500").at_least(1);
    "Longest wait of a follower after a leader did not answer, in ms. The first is 20 ms, each further one twice as long."
    replica_fetch_backoff_ms: i32 = int("replica.fetch.backoff.ms", "1000").at_least(0);
    "How long a leader may take to answer a follower, in ms."
    replica_socket_timeout_ms: i32 = int("replica.socket.timeout.ms", "30000").at_least(1);
    "Most bytes per second that this broker sends to followers that are not in sync, for the partitions in `leader.replication.throttled.replicas`."
    leader_replication_throttled_rate: i64 = long("leader.replication.throttled.rate", "9223372036854775807").at_least(0).dynamic();
    "Most bytes per second that this broker fetches while it is not in sync, for the partitions in `follower.replication.throttled.replicas`."
    follower_replication_throttled_rate: i64 = long("follower.replication.throttled.rate", "9223372036854775807").at_least(0).dynamic();
    "If set, a leader sends each consumer to an in-sync replica whose `broker.rack` is the consumer's `client.rack`. Kafka's value is `org.apache.kafka.common.replica.RackAwareReplicaSelector`; any other class has the same effect."
    replica_selector_class: Option<String> = optional("replica.selector.class", Text);

    // Work in the background.
    "Accepted; the number of threads for such work is fixed."
    background_threads: i32 = int("background.threads", "10").at_least(1).dynamic();
    "Threads that open and recover logs, at the next start."
    num_recovery_threads_per_data_dir: i32 = int("num.recovery.threads.per.data.dir", "2").at_least(1).dynamic();

    // Log housekeeping for all topics.
    "How often retention is applied, in ms."
    log_retention_check_interval_ms: i64 = long("log.retention.check.interval.ms", "300000").at_least(1);
    "Threads that clean compacted logs."
    log_cleaner_threads: i32 = int("log.cleaner.threads", "1").at_least(0).dynamic();
    "How long a cleaner rests when no log needs it, in ms."
    log_cleaner_backoff_ms: i64 = long("log.cleaner.backoff.ms", "15000").at_least(0).dynamic();
    "Memory for the keys of a log that is being cleaned, over all threads, in bytes; 20 bytes a key, and room."
    log_cleaner_dedupe_buffer_size: i64 = long("log.cleaner.dedupe.buffer.size", "134217728").at_least(1_048_576).dynamic();
    "Memory for reading and writing while cleaning, over all threads, in bytes."
    log_cleaner_io_buffer_size: i32 = int("log.cleaner.io.buffer.size", "524288").at_least(0).dynamic();
    "How full the memory for keys may get; fuller takes more keys at once and longer to find one."
    log_cleaner_io_buffer_load_factor: f64 = fraction("log.cleaner.io.buffer.load.factor", "0.9", 0.0, 1.0).dynamic();
    "Bytes that all cleaners together read and write in a second."
    log_cleaner_io_max_bytes_per_second: f64 = fraction("log.cleaner.io.max.bytes.per.second", "1.7976931348623157E308", 0.0, f64::MAX).dynamic();
    "The default of `flush.ms` where `log.flush.interval.ms` is not set, in ms; nothing else follows from it."
    log_flush_scheduler_interval_ms: i64 = long("log.flush.scheduler.interval.ms", "9223372036854775807").at_least(1);
    "Accepted; all checkpoints are written every `replica.high.watermark.checkpoint.interval.ms`."
    log_flush_offset_checkpoint_interval_ms: i32 = int("log.flush.offset.checkpoint.interval.ms", "60000").at_least(0);
    "Accepted; a log start that moves is written at once or with the other checkpoints."
    log_flush_start_offset_checkpoint_interval_ms: i32 = int("log.flush.start.offset.checkpoint.interval.ms", "60000").at_least(0);
    "How often high watermarks are written, in ms."
    replica_high_watermark_checkpoint_interval_ms: i64 = long("replica.high.watermark.checkpoint.interval.ms", "5000").at_least(1);
    "Idempotent producers that wrote nothing for this long are forgotten, in ms."
    producer_id_expiration_ms: i32 = int("producer.id.expiration.ms", "86400000").at_least(1).dynamic();
    "How often idle producers are looked for, in ms."
    producer_id_expiration_check_interval_ms: i32 = int("producer.id.expiration.check.interval.ms", "600000").at_least(1);

    // Groups.
    "Shortest session timeout that a group member may ask for, in ms."
    group_min_session_timeout_ms: i32 = int("group.min.session.timeout.ms", "6000");
    "Longest session timeout that a group member may ask for, in ms."
    group_max_session_timeout_ms: i32 = int("group.max.session.timeout.ms", "1800000");
    "How long the first rebalance of an empty group waits for more members, in ms."
    group_initial_rebalance_delay_ms: i32 = int("group.initial.rebalance.delay.ms", "3000").at_least(0);
    "Most members of a group."
    group_max_size: i32 = int("group.max.size", "2147483647").at_least(1);
    "Largest metadata of a committed offset, in bytes."
    offset_metadata_max_bytes: i32 = int("offset.metadata.max.bytes", "4096").at_least(0);
    "An offset commit that is not written after this long, in ms, is answered with an error; it may count later."
    offsets_commit_timeout_ms: i32 = int("offsets.commit.timeout.ms", "5000").at_least(1);
    "Offsets of a group without members are forgotten after this many minutes."
    offsets_retention_minutes: i32 = int("offsets.retention.minutes", "10080").at_least(1);
    "How often expired offsets are looked for, in ms."
    offsets_retention_check_interval_ms: i64 = long("offsets.retention.check.interval.ms", "600000").at_least(1);
    "Partitions of `__consumer_offsets`; not to be changed once it exists."
    offsets_topic_num_partitions: i32 = int("offsets.topic.num.partitions", "50").at_least(1);
    "Replicas of `__consumer_offsets`; as many as there are brokers if those are fewer. A broker that does not vote waits for three brokers: for half a minute, or without a limit if there are three voters or more."
    offsets_topic_replication_factor: i16 = short("offsets.topic.replication.factor", "3").at_least(1);
    "Largest segment of `__consumer_offsets`, in bytes. One that is appended to ends at 2 MiB, so that what is dead in it is cleaned soon; cleaned ones are joined up to this size."
    offsets_topic_segment_bytes: i32 = int("offsets.topic.segment.bytes", "104857600").at_least(1_048_576);

    // Transactions.
    "Partitions of `__transaction_state`; not to be changed once it exists."
    transaction_state_log_num_partitions: i32 = int("transaction.state.log.num.partitions", "50").at_least(1);
    "Replicas of `__transaction_state`; as many as there are brokers if those are fewer. A broker that does not vote waits for three brokers: for half a minute, or without a limit if there are three voters or more."
    transaction_state_log_replication_factor: i16 = short("transaction.state.log.replication.factor", "3").at_least(1);
    "Replicas that must have a record of `__transaction_state`; as many as it has if those are fewer."
    transaction_state_log_min_isr: i32 = int("transaction.state.log.min.isr", "2").at_least(1);
    "Largest segment of `__transaction_state`, in bytes, as for `offsets.topic.segment.bytes`."
    transaction_state_log_segment_bytes: i32 = int("transaction.state.log.segment.bytes", "104857600").at_least(1_048_576);
    "Longest transaction that a producer may ask for, in ms."
    transaction_max_timeout_ms: i32 = int("transaction.max.timeout.ms", "900000").at_least(1);
    "Transactional ids that nobody used for this long are forgotten, in ms."
    transactional_id_expiration_ms: i32 = int("transactional.id.expiration.ms", "604800000").at_least(1);
    "How often transactions that take too long are looked for, in ms."
    transaction_abort_timed_out_transaction_cleanup_interval_ms: i32 = int("transaction.abort.timed.out.transaction.cleanup.interval.ms", "10000").at_least(1);
    "How often transactional ids that nobody uses are looked for, in ms."
    transaction_remove_expired_transaction_cleanup_interval_ms: i32 = int("transaction.remove.expired.transaction.cleanup.interval.ms", "3600000").at_least(1);
    "Whether the coordinator is asked before a transaction begins on a partition."
    transaction_partition_verification_enable: bool = boolean("transaction.partition.verification.enable", "true").dynamic();
    "Between attempts to add a partition to a transaction whose last end is not complete, in ms."
    add_partitions_to_txn_retry_backoff_ms: i32 = int("add.partitions.to.txn.retry.backoff.ms", "20").at_least(1);
    "How long a broker tries to add a partition to a transaction whose last end is not complete, in ms. Then the client is told to come back."
    add_partitions_to_txn_retry_backoff_max_ms: i32 = int("add.partitions.to.txn.retry.backoff.max.ms", "100").at_least(0);

    // The cold tier.
    "Whether this broker has a cold tier at all."
    remote_log_storage_system_enable: bool = boolean("remote.log.storage.system.enable", "true").unlike_kafka("false");
    "How often each partition is looked at for uploads and expiry, in ms; more than 1000 counts as 1000, unless there are so many partitions that looking each second takes more than a thousandth of a processor: then as seldom as each 30 s."
    remote_log_manager_task_interval_ms: i64 = long("remote.log.manager.task.interval.ms", "30000").at_least(1);
    "Most uploads at the same time."
    remote_log_manager_copier_thread_pool_size: i32 = int("remote.log.manager.copier.thread.pool.size", "10").at_least(1).dynamic();
    "Longest wait of a Fetch for the cold tier, in ms."
    remote_fetch_max_wait_ms: i32 = int("remote.fetch.max.wait.ms", "500").at_least(1).dynamic();
    "Longest wait of a ListOffsets for the cold tier, in ms."
    remote_list_offsets_request_timeout_ms: i64 = long("remote.list.offsets.request.timeout.ms", "30000").at_least(1).dynamic();
}

impl BrokerSettings {
    /// False for a node that only votes on the metadata. Any other one keeps records and serves clients.
    pub fn is_broker(&self) -> bool {
        let roles = self.process_roles.as_ref();
        roles.is_none_or(|roles| roles.iter().any(|role| role == "broker"))
    }
}
