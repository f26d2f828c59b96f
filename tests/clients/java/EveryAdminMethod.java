import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.Callable;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.metrics.KafkaMetric;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Calls each method of Admin once, and prints its name and `ok` or the exception, separated by tabs. A method without a call is printed as
 * `not called`. Usage: EveryAdminMethod BOOTSTRAP JAAS, for a single broker with the id 1 and PLAIN logins.
 */
@SuppressWarnings({"deprecation", "removal"})
public final class EveryAdminMethod {
    private static final Set<String> UNCALLED = new TreeSet<>();
    private static final TopicPartition PARTITION = new TopicPartition("every", 0);
    private static final Map<TopicPartition, OffsetAndMetadata> OFFSETS = Map.of(PARTITION, new OffsetAndMetadata(0));
    private static Map<String, Object> settings;
    private static Admin admin;

    public static void main(String[] args) throws Exception {
        for (Method method : Admin.class.getMethods()) {
            if (!Modifier.isStatic(method.getModifiers())) {
                UNCALLED.add(method.getName());
            }
        }
        settings = Map.of("bootstrap.servers", args[0], "security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", "PLAIN", "sasl.jaas.config", args[1]);
        admin = Admin.create(settings);
        topics();
        groups();
        otherGroups();
        transactions();
        security();
        cluster();
        call("deleteTopics", () -> admin.deleteTopics(List.of("every")).all());
        client();
        UNCALLED.forEach(name -> System.out.println(name + "\tnot called\t"));
        Runtime.getRuntime().halt(0);
    }

    private static void call(String method, Callable<Object> body) {
        Checks.require(UNCALLED.remove(method), method + " is called twice or does not exist");
        String outcome = "ok\t";
        try {
            if (body.call() instanceof KafkaFuture<?> future) {
                Checks.get(future);
            }
        } catch (Exception error) {
            outcome = error.getClass().getSimpleName() + "\t" + String.valueOf(error.getMessage()).replace('\n', ' ');
        }
        System.out.println(method + "\t" + outcome);
    }

    private static void run(String method, Runnable body) {
        call(method, () -> {
            body.run();
            return null;
        });
    }

    private static Map<String, Object> with(Map<String, Object> more) {
        var all = new java.util.HashMap<>(settings);
        all.putAll(more);
        return all;
    }

    private static void topics() throws Exception {
        var topic = new ConfigResource(ConfigResource.Type.TOPIC, "every");
        var replica = new TopicPartitionReplica("every", 0, 1);
        call("createTopics", () -> admin.createTopics(List.of(new NewTopic("every", 1, (short) 1))).all());
        Checks.eventually("the topic", 30, () -> Checks.get(admin.listOffsets(Map.of(PARTITION, OffsetSpec.latest())).all()) != null);
        call("listTopics", () -> admin.listTopics().names());
        call("describeTopics", () -> admin.describeTopics(List.of("every")).allTopicNames());
        call("createPartitions", () -> admin.createPartitions(Map.of("every", NewPartitions.increaseTo(2))).all());
        call("listOffsets", () -> admin.listOffsets(Map.of(PARTITION, OffsetSpec.earliest())).all());
        call("deleteRecords", () -> admin.deleteRecords(Map.of(PARTITION, RecordsToDelete.beforeOffset(0))).all());
        call("describeConfigs", () -> admin.describeConfigs(List.of(topic)).all());
        var change = new AlterConfigOp(new ConfigEntry("retention.ms", "-1"), AlterConfigOp.OpType.SET);
        call("incrementalAlterConfigs", () -> admin.incrementalAlterConfigs(Map.of(topic, List.of(change))).all());
        call("listConfigResources", () -> admin.listConfigResources().all());
        call("listClientMetricsResources", () -> admin.listClientMetricsResources().all());
        call("describeLogDirs", () -> admin.describeLogDirs(List.of(1)).allDescriptions());
        call("describeReplicaLogDirs", () -> admin.describeReplicaLogDirs(List.of(replica)).all());
        String dir = Checks.get(admin.describeReplicaLogDirs(List.of(replica)).all()).get(replica).getCurrentReplicaLogDir();
        call("alterReplicaLogDirs", () -> admin.alterReplicaLogDirs(Map.of(replica, dir)).all());
        call("alterPartitionReassignments", () -> admin.alterPartitionReassignments(Map.of(PARTITION, Optional.of(new NewPartitionReassignment(List.of(1))))).all());
        call("listPartitionReassignments", () -> admin.listPartitionReassignments().reassignments());
        call("electLeaders", () -> admin.electLeaders(ElectionType.PREFERRED, null).all());
    }

    private static void groups() throws Exception {
        // A static member stays in its group when it closes.
        var member = with(Map.of("group.id", "every", "group.instance.id", "one", "enable.auto.commit", false));
        try (var consumer = new KafkaConsumer<>(member, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("every"));
            Checks.eventually("an assignment", 60, () -> consumer.poll(Duration.ofMillis(50)) != null && !consumer.assignment().isEmpty());
        }
        call("listGroups", () -> admin.listGroups().all());
        call("listConsumerGroups", () -> admin.listConsumerGroups().all());
        call("describeConsumerGroups", () -> admin.describeConsumerGroups(List.of("every")).all());
        call("describeClassicGroups", () -> admin.describeClassicGroups(List.of("every")).all());
        call("removeMembersFromConsumerGroup", () -> admin.removeMembersFromConsumerGroup("every", new RemoveMembersFromConsumerGroupOptions()).all());
        call("alterConsumerGroupOffsets", () -> admin.alterConsumerGroupOffsets("every", OFFSETS).all());
        call("listConsumerGroupOffsets", () -> admin.listConsumerGroupOffsets("every").all());
        call("deleteConsumerGroupOffsets", () -> admin.deleteConsumerGroupOffsets("every", Set.of(PARTITION)).all());
        call("deleteConsumerGroups", () -> admin.deleteConsumerGroups(List.of("every")).all());
    }

    private static void otherGroups() {
        call("alterShareGroupOffsets", () -> admin.alterShareGroupOffsets("share", Map.of(PARTITION, 0L)).all());
        call("describeShareGroups", () -> admin.describeShareGroups(List.of("share")).all());
        call("listShareGroupOffsets", () -> admin.listShareGroupOffsets(Map.of("share", new ListShareGroupOffsetsSpec())).all());
        call("deleteShareGroupOffsets", () -> admin.deleteShareGroupOffsets("share", Set.of("every")).all());
        call("deleteShareGroups", () -> admin.deleteShareGroups(List.of("share")).all());
        call("describeStreamsGroups", () -> admin.describeStreamsGroups(List.of("streams")).all());
        // These four send the requests of consumer groups.
        call("alterStreamsGroupOffsets", () -> admin.alterStreamsGroupOffsets("streams", OFFSETS).all());
        call("listStreamsGroupOffsets", () -> admin.listStreamsGroupOffsets(Map.of("streams", new ListStreamsGroupOffsetsSpec())).all());
        call("deleteStreamsGroupOffsets", () -> admin.deleteStreamsGroupOffsets("streams", Set.of(PARTITION)).all());
        call("deleteStreamsGroups", () -> admin.deleteStreamsGroups(List.of("streams")).all());
    }

    private static void transactions() throws Exception {
        var producer = new KafkaProducer<>(with(Map.of("transactional.id", "every")), new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        producer.beginTransaction();
        producer.send(new ProducerRecord<>("every", 0, "key", "value")).get();
        call("listTransactions", () -> admin.listTransactions().all());
        call("describeTransactions", () -> admin.describeTransactions(List.of("every")).all());
        call("describeProducers", () -> admin.describeProducers(List.of(PARTITION)).all());
        var open = Checks.get(admin.describeProducers(List.of(PARTITION)).partitionResult(PARTITION)).activeProducers().get(0);
        call("abortTransaction", () -> admin.abortTransaction(new AbortTransactionSpec(PARTITION, open.producerId(), (short) open.producerEpoch(), 0)).all());
        call("forceTerminateTransaction", () -> admin.forceTerminateTransaction("every").result());
        call("fenceProducers", () -> admin.fenceProducers(List.of("fenced")).all());
        producer.close(Duration.ZERO);
    }

    private static void security() {
        var acl = new AclBinding(new ResourcePattern(ResourceType.TOPIC, "secured", PatternType.LITERAL),
                new AccessControlEntry("User:carol", "*", AclOperation.READ, AclPermissionType.ALLOW));
        call("createAcls", () -> admin.createAcls(List.of(acl)).all());
        call("describeAcls", () -> admin.describeAcls(AclBindingFilter.ANY).values());
        call("deleteAcls", () -> admin.deleteAcls(List.of(acl.toFilter())).all());
        var credential = new UserScramCredentialUpsertion("carol", new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 4096), "password");
        call("alterUserScramCredentials", () -> admin.alterUserScramCredentials(List.of(credential)).all());
        call("describeUserScramCredentials", () -> admin.describeUserScramCredentials().all());
        var quota = new ClientQuotaAlteration(new ClientQuotaEntity(Map.of("user", "carol")), List.of(new ClientQuotaAlteration.Op("producer_byte_rate", 1000.0)));
        call("alterClientQuotas", () -> admin.alterClientQuotas(List.of(quota)).all());
        call("describeClientQuotas", () -> admin.describeClientQuotas(ClientQuotaFilter.all()).entities());
        call("createDelegationToken", () -> admin.createDelegationToken().delegationToken());
        call("renewDelegationToken", () -> admin.renewDelegationToken(new byte[8]).expiryTimestamp());
        call("expireDelegationToken", () -> admin.expireDelegationToken(new byte[8]).expiryTimestamp());
        call("describeDelegationToken", () -> admin.describeDelegationToken().delegationTokens());
    }

    private static void cluster() {
        call("describeCluster", () -> admin.describeCluster().nodes());
        call("describeFeatures", () -> admin.describeFeatures().featureMetadata());
        var update = Map.of("transaction.version", new FeatureUpdate((short) 2, FeatureUpdate.UpgradeType.UPGRADE));
        call("updateFeatures", () -> admin.updateFeatures(update, new UpdateFeaturesOptions()).all());
        call("describeMetadataQuorum", () -> admin.describeMetadataQuorum().quorumInfo());
        call("addRaftVoter", () -> admin.addRaftVoter(9, Uuid.randomUuid(), Set.of(new RaftVoterEndpoint("CONTROLLER", "127.0.0.1", 1))).all());
        call("removeRaftVoter", () -> admin.removeRaftVoter(9, Uuid.randomUuid()).all());
        call("unregisterBroker", () -> admin.unregisterBroker(9).all());
        call("unregisterController", () -> admin.unregisterController(9).all());
    }

    private static void client() {
        call("metrics", () -> admin.metrics());
        // An admin client asks for its id only with this setting.
        Admin pushing = Admin.create(with(Map.of("enable.metrics.push", true)));
        call("clientInstanceId", () -> pushing.clientInstanceId(Duration.ofMillis(200)));
        var metric = (KafkaMetric) admin.metrics().values().iterator().next();
        run("registerMetricForSubscription", () -> pushing.registerMetricForSubscription(metric));
        run("unregisterMetricFromSubscription", () -> pushing.unregisterMetricFromSubscription(metric));
        run("close", () -> admin.close());
    }
}
