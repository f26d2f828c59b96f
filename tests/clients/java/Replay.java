import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.PropertyNamingStrategies;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * Runs the replays of tests/bench/replays.py. It reads one plan per line of its input, and prints one result for each.
 * So one JVM serves many replays, and they do not measure its compiler. tests/bench/replaying/plans.py describes the plans.
 */
public class Replay {
    record Range(int partition, long firstOffset, long endOffset, long records) {}

    record Pauses(int count, long afterRecords, long lengthMs) {}

    record Plan(List<List<List<Range>>> readers, Map<String, Object> settings, int members, boolean reconnects, Pauses pauses, long turnRecords) {}

    record Job(String bootstrap, String topic, Plan plan) {}

    private static final Duration POLL = Duration.ofMillis(100);

    private final Job job;
    private final Plan plan;
    private final CyclicBarrier created;
    private final AtomicLong beganNs = new AtomicLong();
    private final AtomicLong firstRecordNs = new AtomicLong();
    private final AtomicLong lastRecordNs = new AtomicLong();
    private final AtomicLong checkedRecords = new AtomicLong();

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        var json = new ObjectMapper().setPropertyNamingStrategy(PropertyNamingStrategies.SNAKE_CASE);
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            System.out.println(json.writeValueAsString(new Replay(json.readValue(line, Job.class)).run()));
        }
    }

    private Replay(Job job) {
        this.job = job;
        plan = job.plan();
        created = new CyclicBarrier(Math.max(plan.members(), plan.readers().size()));
    }

    private Map<String, Object> run() throws InterruptedException {
        var threads = new ArrayList<Thread>();
        if (plan.members() > 0) {
            var visit = new Visit(plan.readers().get(0).get(0));
            var group = UUID.randomUUID().toString();
            for (int member = 0; member < plan.members(); member++) threads.add(new Thread(() -> readAsMember(group, visit)));
        } else {
            for (var visits : plan.readers()) threads.add(new Thread(() -> readAlone(visits)));
        }
        threads.forEach(Thread::start);
        for (var thread : threads) thread.join();
        return Map.of(
                "messages", checkedRecords.get(),
                "seconds", (lastRecordNs.get() - beganNs.get()) / 1e9,
                "first_record_s", (firstRecordNs.get() - beganNs.get()) / 1e9);
    }

    private KafkaConsumer<byte[], byte[]> consumer(Map<String, Object> more) {
        var settings = new HashMap<>(plan.settings());
        settings.put("bootstrap.servers", job.bootstrap());
        settings.putAll(more);
        return new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    }

    private void readAsMember(String group, Visit visit) {
        try (var consumer = consumer(Map.of("group.id", group, "auto.offset.reset", "earliest"))) {
            awaitOtherConsumers();
            consumer.subscribe(List.of(job.topic()));
            while (!visit.isComplete()) {
                poll(consumer, visit);
                if (!consumer.assignment().isEmpty()) beganNs.compareAndSet(0, System.nanoTime());
            }
        }
    }

    private void readAlone(List<List<Range>> visits) {
        // A reset would hide that the broker has refused an offset.
        Map<String, Object> strict = Map.of("auto.offset.reset", "none");
        var consumer = consumer(strict);
        awaitOtherConsumers();
        beganNs.compareAndSet(0, System.nanoTime());
        for (int number = 0; number < visits.size(); number++) {
            if (number > 0 && plan.reconnects()) {
                consumer.close();
                consumer = consumer(strict);
            }
            read(consumer, new Visit(visits.get(number)));
        }
        consumer.close();
    }

    private void read(KafkaConsumer<byte[], byte[]> consumer, Visit visit) {
        consumer.assign(visit.cursors.keySet());
        consumer.resume(visit.cursors.keySet());
        visit.cursors.forEach((partition, cursor) -> consumer.seek(partition, cursor.range.firstOffset()));
        long records = 0;
        long turns = 0;
        int pauses = 0;
        TopicPartition turn = null;
        while (!visit.isComplete()) {
            if (plan.turnRecords() > 0 && (turn == null || records >= turns * plan.turnRecords() || visit.cursors.get(turn).isComplete())) {
                var open = visit.openPartitions();
                turn = open.get((open.indexOf(turn) + 1) % open.size());
                turns = records / plan.turnRecords() + 1;
                consumer.pause(visit.cursors.keySet());
                consumer.resume(List.of(turn));
            }
            records += poll(consumer, visit);
            if (pauses < plan.pauses().count() && records >= (pauses + 1) * plan.pauses().afterRecords()) {
                pauses++;
                sleep(plan.pauses().lengthMs());
            }
        }
    }

    private int poll(KafkaConsumer<byte[], byte[]> consumer, Visit visit) {
        var polled = consumer.poll(POLL);
        if (polled.isEmpty()) return 0;
        long now = System.nanoTime();
        beganNs.compareAndSet(0, now);
        firstRecordNs.compareAndSet(0, now);
        for (var partition : polled.partitions()) {
            if (!visit.check(partition, polled.records(partition))) consumer.pause(List.of(partition));
        }
        lastRecordNs.accumulateAndGet(System.nanoTime(), Math::max);
        return polled.count();
    }

    private void awaitOtherConsumers() {
        try {
            created.await();
        } catch (Exception error) {
            throw new IllegalStateException(error);
        }
    }

    private static void sleep(long ms) {
        try {
            Thread.sleep(ms);
        } catch (InterruptedException error) {
            throw new IllegalStateException(error);
        }
    }

    /** The progress in some ranges. The members of a group share one. */
    private final class Visit {
        final Map<TopicPartition, Cursor> cursors = new LinkedHashMap<>();
        final AtomicInteger openRanges;

        Visit(List<Range> ranges) {
            for (var range : ranges) cursors.put(new TopicPartition(job.topic(), range.partition()), new Cursor(range));
            openRanges = new AtomicInteger(ranges.size());
        }

        boolean isComplete() {
            return openRanges.get() == 0;
        }

        List<TopicPartition> openPartitions() {
            return cursors.keySet().stream().filter(partition -> !cursors.get(partition).isComplete()).toList();
        }

        /** Returns false if the records continue after the partition's range. */
        boolean check(TopicPartition partition, List<ConsumerRecord<byte[], byte[]>> records) {
            var cursor = cursors.get(partition);
            synchronized (cursor) {
                for (var record : records) {
                    if (cursor.isComplete() && record.offset() >= cursor.range.endOffset()) return false;
                    cursor.advance(record);
                    if (cursor.isComplete()) {
                        checkedRecords.addAndGet(cursor.records);
                        openRanges.decrementAndGet();
                    }
                }
            }
            return true;
        }
    }

    /** Transactions leave gaps in the offsets. So it requires rising offsets within the range, no aborted record, and the right count. */
    private static final class Cursor {
        final Range range;
        long nextOffset;
        long records;

        Cursor(Range range) {
            this.range = range;
            nextOffset = range.firstOffset();
        }

        boolean isComplete() {
            return records == range.records();
        }

        void advance(ConsumerRecord<byte[], byte[]> record) {
            if (record.offset() < nextOffset || record.offset() >= range.endOffset())
                throw new IllegalStateException(range + ": offset " + record.offset() + " after " + (nextOffset - 1) + " and " + records + " records");
            int stamp = ByteBuffer.wrap(record.value()).getInt();
            if (stamp != range.partition())
                throw new IllegalStateException(range + ": offset " + record.offset() + " has the stamp " + stamp);
            nextOffset = record.offset() + 1;
            records++;
        }
    }
}
