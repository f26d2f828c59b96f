import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.BufferedReader;
import java.io.FileReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.SplittableRandom;
import java.util.StringJoiner;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import org.HdrHistogram.Histogram;
import org.HdrHistogram.Recorder;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * The clients of the ordinary day. They have their default settings, except that the producers use lz4.
 *
 * <p>Arguments: a file with the connection's settings, and the topic. The program reads commands from its input, and prints a line of JSON
 * after each. It exits with 1 if a record is refused, missing or repeated.
 *
 * <pre>
 * resize PARTITIONS  closes the clients, and creates or extends the topic
 * connect            starts the clients, and sends a record from each producer to each partition
 * send BYTES_PER_S   starts the load
 * report             prints the figures since the last report
 * pause              ends the load, and waits until each group has all records
 * </pre>
 */
public class OrdinaryDay {
    static final int PRODUCERS = 20;
    static final int GROUPS = 2;
    static final int MEMBERS = 3;
    static final int MAX_BATCH_RECORDS = 10;
    static final short REPLICAS = 3;
    static final Duration TIMEOUT = Duration.ofSeconds(180);

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        var connection = new Properties();
        connection.load(new FileReader(args[0]));
        var topic = new Topic(connection, args[1]);
        var figures = new Figures();
        Clients clients = null;
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            String[] words = line.split(" ");
            String reply = "{}";
            switch (words[0]) {
                case "resize" -> {
                    if (clients != null) clients.close();
                    topic.resize(Integer.parseInt(words[1]));
                }
                case "connect" -> clients = new Clients(topic, figures);
                case "send" -> clients.send(Double.parseDouble(words[1]));
                case "report" -> reply = figures.report();
                case "pause" -> clients.pause();
                default -> throw new IllegalArgumentException(line);
            }
            System.out.println(reply);
        }
        System.exit(0);
    }

    static void fail(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    static void await(String what, BooleanSupplier isDone) throws InterruptedException {
        long deadline = System.nanoTime() + TIMEOUT.toNanos();
        while (!isDone.getAsBoolean()) {
            if (System.nanoTime() > deadline) throw new IllegalStateException("timed out waiting for " + what);
            Thread.sleep(20);
        }
    }

    static class Topic {
        final Properties connection;
        final String name;
        int partitions;

        Topic(Properties connection, String name) {
            this.connection = connection;
            this.name = name;
        }

        void resize(int count) throws Exception {
            try (var admin = Admin.create(connection)) {
                if (partitions == 0) admin.createTopics(List.of(new NewTopic(name, count, REPLICAS))).all().get();
                else admin.createPartitions(Map.of(name, NewPartitions.increaseTo(count))).all().get();
            }
            partitions = count;
        }

        Properties settingsWith(Map<String, String> own) {
            var settings = new Properties();
            settings.putAll(connection);
            settings.putAll(own);
            return settings;
        }
    }

    /** Latencies count from the time at which a record was due, so a stall counts for every record that it delays. */
    static class Figures {
        final Recorder acknowledgedUs = new Recorder(3);
        final Recorder deliveredUs = new Recorder(3);
        final AtomicLong acknowledgedBytes = new AtomicLong();
        long beganNs = System.nanoTime();

        void acknowledged(long dueNs, int bytes) {
            acknowledgedUs.recordValue((System.nanoTime() - dueNs) / 1000);
            acknowledgedBytes.addAndGet(bytes);
        }

        void delivered(long dueNs) {
            deliveredUs.recordValue((System.nanoTime() - dueNs) / 1000);
        }

        String report() {
            long nowNs = System.nanoTime();
            double seconds = (nowNs - beganNs) / 1e9;
            beganNs = nowNs;
            return "{\"seconds\":" + seconds + ",\"bytes\":" + acknowledgedBytes.getAndSet(0)
                    + ",\"acknowledged\":" + json(acknowledgedUs.getIntervalHistogram())
                    + ",\"delivered\":" + json(deliveredUs.getIntervalHistogram()) + "}";
        }

        static String json(Histogram latencyUs) {
            return "{\"records\":" + latencyUs.getTotalCount() + ",\"p50_ms\":" + latencyUs.getValueAtPercentile(50) / 1e3
                    + ",\"p99_ms\":" + latencyUs.getValueAtPercentile(99) / 1e3 + "}";
        }
    }

    /** Values of about 1 kB. Each has the time at which it was due, and some of a shop's events like those of load/payload.c. */
    static class Values {
        static final int EVENTS = 4;
        static final String START = "{\"due_ns\":";
        static final String[] KINDS = {"page_view", "click", "search", "add_to_cart", "checkout_started", "purchase"};
        static final String[] SECTIONS = {"books", "electronics", "garden", "toys", "kitchen", "sports", "fashion", "office-supplies"};
        static final String[] COUNTRIES = {"US", "DE", "GB", "IN", "BR", "FR", "JP", "CA", "ES", "AU"};
        static final String[] DEVICES = {"android", "ios", "desktop", "tablet"};
        final SplittableRandom random = new SplittableRandom(1);

        byte[] next(long dueNs) {
            var events = new StringJoiner(",", START + dueNs + ",\"events\":[", "]}");
            for (int number = 0; number < EVENTS; number++) events.add(event());
            return events.toString().getBytes(US_ASCII);
        }

        String event() {
            int user = skewed(200_000);
            int product = skewed(20_000);
            return "{\"id\":\"" + Long.toHexString(random.nextLong()) + "\",\"event\":\"" + KINDS[skewed(6)]
                    + "\",\"user_id\":" + user + ",\"country\":\"" + COUNTRIES[user % 10] + "\",\"device\":\"" + DEVICES[user / 10 % 4]
                    + "\",\"url\":\"https://shop.example.com/" + SECTIONS[product % 8] + "/products/" + product + "\",\"price\":" + product % 199
                    + ".99,\"currency\":\"USD\",\"status\":" + (random.nextInt(50) == 0 ? 404 : 200) + ",\"duration_ms\":" + skewed(2000)
                    + ",\"bytes\":" + (1000 + skewed(90_000)) + "}";
        }

        int skewed(int count) {
            return random.nextInt(random.nextInt(count) + 1);
        }

        static long dueNs(byte[] value) {
            int end = START.length();
            while (value[end] != ',') end++;
            return Long.parseLong(new String(value, START.length(), end - START.length(), US_ASCII));
        }
    }

    static class Clients {
        final Topic topic;
        final Figures figures;
        final Values values = new Values();
        final SplittableRandom random = new SplittableRandom(2);
        final List<KafkaProducer<byte[], byte[]>> producers = new ArrayList<>();
        final List<Group> groups = new ArrayList<>();
        final AtomicLong sent = new AtomicLong();
        Thread load;
        volatile boolean isSending;

        Clients(Topic topic, Figures figures) throws InterruptedException {
            this.topic = topic;
            this.figures = figures;
            for (int number = 0; number < GROUPS; number++) groups.add(new Group(topic, "group-" + topic.partitions + "-" + number, figures));
            var settings = topic.settingsWith(Map.of("compression.type", "lz4"));
            for (int number = 0; number < PRODUCERS; number++)
                producers.add(new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer()));
            await("the groups to form", () -> groups.stream().allMatch(Group::isReady));
            // This keeps one-time costs out of the measurement: connections, files and the state of new producers.
            for (var producer : producers)
                for (int partition = 0; partition < topic.partitions; partition++) sendOne(producer, partition, System.nanoTime());
            producers.forEach(KafkaProducer::flush);
            awaitDelivery();
        }

        void send(double bytesPerSecond) {
            isSending = true;
            load = new Thread(() -> sendBatches(bytesPerSecond), "load");
            load.start();
        }

        /** The gaps are random, up to twice their mean. The producer's default linger.ms joins a burst into one batch. */
        void sendBatches(double bytesPerSecond) {
            long dueNs = System.nanoTime();
            while (isSending) {
                var producer = producers.get(random.nextInt(PRODUCERS));
                int partition = random.nextInt(topic.partitions);
                int bytes = 0;
                for (int left = 1 + random.nextInt(MAX_BATCH_RECORDS); left > 0; left--) bytes += sendOne(producer, partition, dueNs);
                dueNs += (long) (random.nextDouble(2) * bytes / bytesPerSecond * 1e9);
                for (long earlyNs; (earlyNs = dueNs - System.nanoTime()) > 0; ) LockSupport.parkNanos(earlyNs);
            }
        }

        int sendOne(KafkaProducer<byte[], byte[]> producer, int partition, long dueNs) {
            byte[] value = values.next(dueNs);
            sent.incrementAndGet();
            producer.send(new ProducerRecord<>(topic.name, partition, null, value), (metadata, error) -> {
                if (error != null) fail(error);
                figures.acknowledged(dueNs, value.length);
            });
            return value.length;
        }

        void pause() throws InterruptedException {
            isSending = false;
            load.join();
            producers.forEach(KafkaProducer::flush);
            awaitDelivery();
        }

        void awaitDelivery() throws InterruptedException {
            for (var group : groups) {
                await(group.name + " to receive " + sent + " records", () -> group.received.get() >= sent.get());
                if (group.received.get() != sent.get())
                    throw new IllegalStateException(group.name + " received " + group.received + " of " + sent + " records");
            }
        }

        void close() throws InterruptedException {
            producers.forEach(KafkaProducer::close);
            var members = groups.stream().flatMap(group -> group.members.stream()).toList();
            for (var member : members) member.consumer.wakeup();
            for (var member : members) member.join();
        }
    }

    static class Group {
        final String name;
        final Figures figures;
        final List<Member> members = new ArrayList<>();
        final AtomicLong received = new AtomicLong();
        /** By partition. It is 0 until the first record arrives. */
        final AtomicLongArray nextOffsets;

        Group(Topic topic, String name, Figures figures) {
            this.name = name;
            this.figures = figures;
            nextOffsets = new AtomicLongArray(topic.partitions);
            for (int number = 0; number < MEMBERS; number++) members.add(new Member(topic, this));
            members.forEach(Thread::start);
        }

        boolean isReady() {
            return members.stream().allMatch(member -> member.partitions > 0)
                    && members.stream().mapToInt(member -> member.partitions).sum() == nextOffsets.length();
        }

        void receive(ConsumerRecord<byte[], byte[]> record) {
            long expected = nextOffsets.getAndSet(record.partition(), record.offset() + 1);
            if (expected != 0 && record.offset() != expected)
                throw new IllegalStateException(name + ", partition " + record.partition() + ": offset " + record.offset() + ", expected " + expected);
            figures.delivered(Values.dueNs(record.value()));
            received.incrementAndGet();
        }
    }

    static class Member extends Thread {
        final Group group;
        final KafkaConsumer<byte[], byte[]> consumer;
        /** The number of assigned partitions. They count once their positions are known. */
        volatile int partitions;

        Member(Topic topic, Group group) {
            this.group = group;
            consumer = new KafkaConsumer<>(topic.settingsWith(Map.of("group.id", group.name)), new ByteArrayDeserializer(), new ByteArrayDeserializer());
            consumer.subscribe(List.of(topic.name));
        }

        @Override
        public void run() {
            try (consumer) {
                while (true) {
                    consumer.poll(Duration.ofMillis(500)).forEach(group::receive);
                    if (group.received.get() == 0) {
                        consumer.assignment().forEach(consumer::position);
                        partitions = consumer.assignment().size();
                    }
                }
            } catch (WakeupException closed) {
                // The clients are closing.
            }
        }
    }
}
