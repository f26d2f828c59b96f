import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ListGroupsOptions;
import org.apache.kafka.clients.admin.ListShareGroupOffsetsSpec;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.ShareGroupDescription;
import org.apache.kafka.clients.admin.SharePartitionOffsetInfo;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.GroupIdNotFoundException;
import org.apache.kafka.common.errors.GroupNotEmptyException;
import org.apache.kafka.common.serialization.IntegerDeserializer;
import org.apache.kafka.common.serialization.IntegerSerializer;

/**
 * Tests KafkaShareConsumer, and the methods of Admin for share groups. Usage: ShareSuite BOOTSTRAP
 *
 * <p>Each check has a topic and a group of the same name. The group `renew` must have locks of three seconds.
 */
public final class ShareSuite {
    private static final Duration POLL = Duration.ofMillis(100);
    private static final Map<String, Object> EXPLICIT = Map.of("share.acknowledgement.mode", "explicit");
    private static String bootstrap;
    private static Admin admin;

    public static void main(String[] arguments) {
        bootstrap = arguments[0];
        admin = Admin.create(Map.of("bootstrap.servers", bootstrap));
        Checks checks = new Checks("java-share");
        checks.check("two members receive each record once, with implicit acknowledgements", ShareSuite::implicit);
        checks.check("only released records return, with a record limit", ShareSuite::explicit);
        checks.check("a renewed record stays with its member", ShareSuite::renew);
        checks.check("Admin lists, describes, resets and deletes a group", ShareSuite::administration);
        checks.finish();
    }

    private static void implicit() throws Exception {
        fill("implicit", 3, 9000);
        List<Integer> values = new ArrayList<>();
        try (var one = member("implicit", Map.of()); var other = member("implicit", Map.of())) {
            Checks.eventually("all records", 60, () -> {
                for (var member : List.of(one, other)) {
                    member.poll(POLL).forEach(record -> values.add(record.value()));
                }
                return values.size() >= 9000;
            });
            commit(one);
            commit(other);
        }
        Checks.equal(IntStream.range(0, 9000).boxed().toList(), values.stream().sorted().toList(), "values");
        Checks.equal(0L, lag("implicit"), "lag");
    }

    private static void explicit() throws Exception {
        fill("explicit", 3, 60);
        var types = List.of(AcknowledgeType.ACCEPT, AcknowledgeType.REJECT, AcknowledgeType.RELEASE);
        Map<Integer, List<Integer>> counts = new HashMap<>();
        var settings = new HashMap<>(EXPLICIT);
        settings.putAll(Map.of("share.acquire.mode", "record_limit", "max.poll.records", 7));
        try (var member = member("explicit", settings)) {
            Checks.eventually("the end of the lag", 60, () -> {
                var records = member.poll(POLL);
                Checks.require(records.count() <= 7, records.count() + " records in one poll");
                for (var record : records) {
                    int count = record.deliveryCount().orElseThrow();
                    counts.computeIfAbsent(record.value(), value -> new ArrayList<>()).add(count);
                    member.acknowledge(record, count == 1 ? types.get(record.value() / 3 % 3) : AcknowledgeType.ACCEPT);
                }
                commit(member);
                return lag("explicit") == 0;
            });
        }
        for (int value = 0; value < 60; value++) {
            Checks.equal(value / 3 % 3 == 2 ? List.of(1, 2) : List.of(1), counts.get(value), "delivery counts of " + value);
        }
    }

    private static void renew() throws Exception {
        fill("renew", 1, 1);
        List<Long> seenMs = new ArrayList<>();
        try (var member = member("renew", EXPLICIT)) {
            Checks.eventually("the acceptance", 60, () -> {
                for (var record : member.poll(POLL)) {
                    Checks.equal(Optional.of((short) 1), record.deliveryCount(), "delivery count");
                    Checks.equal(Optional.of(3000), member.acquisitionLockTimeoutMs(), "lock duration");
                    seenMs.add(System.currentTimeMillis());
                    boolean isDone = System.currentTimeMillis() - seenMs.get(0) > 4000;
                    member.acknowledge(record, isDone ? AcknowledgeType.ACCEPT : AcknowledgeType.RENEW);
                }
                commit(member);
                return lag("renew") == 0;
            });
        }
        Checks.require(seenMs.size() > 2, "the record was renewed less than twice");
    }

    private static void administration() throws Exception {
        fill("admin", 1, 10);
        var partition = new TopicPartition("admin", 0);
        try (var member = member("admin", Map.of("client.id", "described"))) {
            Checks.eventually("records", 60, () -> !member.poll(POLL).isEmpty());
            var described = describe("admin").members().iterator().next();
            Checks.equal("described", described.clientId(), "client id");
            Checks.equal(Set.of(partition), described.assignment().topicPartitions(), "assignment");
            var listed = Checks.get(admin.listGroups(ListGroupsOptions.forShareGroups().inGroupStates(Set.of(GroupState.STABLE))).all());
            Checks.equal(List.of("admin"), listed.stream().map(each -> each.groupId()).toList(), "stable groups");
            Checks.fails(GroupNotEmptyException.class, () -> Checks.get(admin.deleteShareGroups(List.of("admin")).all()));
        }
        Checks.equal(GroupState.EMPTY, describe("admin").groupState(), "state");
        Checks.get(admin.alterShareGroupOffsets("admin", Map.of(partition, 4L)).all());
        Checks.equal(List.of(4L, 6L), List.of(offsets("admin").get(partition).startOffset(), lag("admin")), "start offset and lag");
        Checks.get(admin.deleteShareGroupOffsets("admin", Set.of("admin")).all());
        Checks.equal(Map.of(), offsets("admin"), "offsets");
        Checks.get(admin.deleteShareGroups(List.of("admin")).all());
        Checks.fails(GroupIdNotFoundException.class, () -> describe("admin"));
    }

    /** Creates a topic with compressed numbers, and a group that starts at its beginning. */
    private static void fill(String name, int partitions, int count) throws Exception {
        Checks.get(admin.createTopics(List.of(new NewTopic(name, Optional.of(partitions), Optional.empty()))).all());
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "compression.type", "gzip", "batch.size", 2000,
                "max.in.flight.requests.per.connection", 1);
        Map<TopicPartition, Long> starts = new HashMap<>();
        try (var producer = new KafkaProducer<>(settings, new IntegerSerializer(), new IntegerSerializer())) {
            for (int value = 0; value < count; value++) {
                producer.send(new ProducerRecord<>(name, value % partitions, null, value));
                starts.put(new TopicPartition(name, value % partitions), 0L);
            }
        }
        Checks.get(admin.alterShareGroupOffsets(name, starts).all());
    }

    private static KafkaShareConsumer<Integer, Integer> member(String name, Map<String, Object> own) {
        var settings = new HashMap<>(own);
        settings.putAll(Map.of("bootstrap.servers", bootstrap, "group.id", name, "fetch.max.wait.ms", 100));
        var member = new KafkaShareConsumer<>(settings, new IntegerDeserializer(), new IntegerDeserializer());
        member.subscribe(List.of(name));
        return member;
    }

    private static void commit(KafkaShareConsumer<?, ?> member) {
        member.commitSync().forEach((partition, error) -> Checks.equal(Optional.empty(), error, "the error of " + partition));
    }

    private static ShareGroupDescription describe(String group) throws Exception {
        return Checks.get(admin.describeShareGroups(List.of(group)).all()).get(group);
    }

    private static Map<TopicPartition, SharePartitionOffsetInfo> offsets(String group) throws Exception {
        return Checks.get(admin.listShareGroupOffsets(Map.of(group, new ListShareGroupOffsetsSpec())).all()).get(group);
    }

    private static long lag(String group) throws Exception {
        return offsets(group).values().stream().mapToLong(each -> each.lag().orElseThrow()).sum();
    }
}
