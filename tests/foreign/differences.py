"""The tests whose results differ between Strandline and Apache Kafka, or that fail with both, and the reasons."""

from typing import NamedTuple


class Explained(NamedTuple):
    """`tests` is a pattern for whole names. `strandline` and `kafka` list the possible results, separated by `|`."""

    tests: str
    strandline: str
    kafka: str
    reason: str


EITHER = "passed|failed"

EXPLAINED = {
    "franz-go": [
        Explained(r"Test848RegexBrokerResolves", EITHER, EITHER, "the test stops after records of any two topics, and __consumer_offsets can be one of them"),
    ],
    "kafka-go": [
        Explained(r"TestClient(/retrieve_committed.*)?|TestRebalanceTooManyConsumers|TestConsumerGroupWith(Topic|GroupTopics\w+)", "passed", EITHER,
                  "the group's leader creates the topic with a Metadata request. After Kafka's UNKNOWN_TOPIC_OR_PARTITION, it assigns nothing"),
        Explained(r"TestConn(/test_delete_topics\w*)?", "passed", EITHER, "Kafka's broker learns of a deletion only after it has responded"),
        Explained(r"TestClientElectLeaders", "passed", EITHER, "the request has a timeout of 0 ms, which expires in Kafka's queue"),
        Explained(r"TestErrorCannotConnectGroupSubscription", "passed", EITHER, "a busy Kafka can take over two seconds to reject a client that does not log in"),
        Explained(r"TestReaderConsumerGroup(/(verify_offset_committed\w*|consumer_group_commits_on_close))?", "failed", "failed",
                  "the tests' own function getOffsets dereferences a nil pointer"),
        Explained(r"TestReaderConsumerGroup/consumer_group_rebalance", EITHER, EITHER, "the test expects two members to share three partitions equally"),
        Explained(r"TestReaderReadCompactedMessage", "failed", "failed", "the test sets segment.bytes=200, and the minimum is 1 MiB"),
    ],
    "kafka-python": [
        Explained(r"test_alter_replica_log_dirs", EITHER, EITHER, "the test expects the first broker to have the only replica, as with one broker"),
        Explained(r"test_create_describe_delete_acls", "passed", EITHER, "the test lists a new ACL at once, and Kafka's broker can respond before it has applied the ACL"),
        Explained(r"test_delete_records", EITHER, EITHER, "the test expects one poll to return the responses of all three brokers"),
    ],
    "librdkafka": [
        Explained(r"0045-consumer/do_test_resubscribe_with_regex", "failed", "passed",
                  "the test expects a second assignment for the topics that match a regular expression. Strandline includes them in the first"),
        Explained(r"0045-consumer/do_test_subscribe_many_updates", EITHER, EITHER,
                  "if the client unsubscribes during a revocation, it leaves the group and never rejoins. Strandline's revocation can arrive "
                  "between two calls of the test. With Kafka, the client hangs too if it unsubscribes and subscribes in its revocation callback"),
        Explained(r"0055-classic/producer_latency", "passed", EITHER, "on two cores, Kafka needs more than the allowed 50 ms to commit a transaction"),
        Explained(r"0081-classic/do_test_(Incremental)?AlterConfigs", "failed", "passed", "the tests change a Kerberos setting, which Strandline rejects"),
        Explained(r"0091-consumer/max_poll_interval_timeout", EITHER, EITHER,
                  "the test closes two consumers, and allows the second no new assignment in between. Its sleeps are multiples of the "
                  "heartbeat interval, so a heartbeat can fall into those milliseconds"),
    ],
    "sarama": [
        Explained(r"TestConsumerFetchFollowerFailover|TestConsumerHighWaterMarkOffset", "passed", EITHER,
                  "the topics are recreated just before each test, and a busy Kafka does not serve them yet"),
        Explained(r"TestFuncTxnProduce", "passed", EITHER, "on a busy Kafka, the first record never arrived. The recreated topic is the likely cause"),
        Explained(r"TestConsumerGroupDeadlock", "passed", EITHER,
                  "a broker probably learned of the new topic too late, and the test does not retry. Delayed metadata provokes this with both brokers"),
    ],
}
