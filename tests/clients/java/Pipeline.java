import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes numbers to one topic, and moves them to another in transactions, despite broker failures. Usage: Pipeline BOOTSTRAP INPUT OUTPUT.
 * A line on standard input stops the writer. The process then moves the remaining records, prints the record count and exits.
 * If that takes too long, it prints the stuck thread's stack and fails.
 */
public final class Pipeline {
    private static final Duration TICK = Duration.ofMillis(200);
    private static final Duration FINISH_LIMIT = Duration.ofSeconds(120);

    private final Map<String, Object> common = new HashMap<>();
    private final TopicPartition input;
    private final TopicPartition output;
    private final AtomicReference<Exception> lost = new AtomicReference<>();
    private final Map<String, Integer> trouble = new ConcurrentSkipListMap<>();
    private volatile boolean stopping;
    private volatile long count = -1;
    private volatile long moved;

    private Pipeline(String bootstrap, String input, String output) {
        common.put("bootstrap.servers", bootstrap);
        common.put("request.timeout.ms", 2000);
        this.input = new TopicPartition(input, 0);
        this.output = new TopicPartition(output, 0);
    }

    public static void main(String[] args) throws Exception {
        Pipeline pipeline = new Pipeline(args[0], args[1], args[2]);
        Thread writer = new Thread(pipeline::write, "writer");
        Thread mover = new Thread(pipeline::moveAll, "mover");
        mover.setDaemon(true);
        writer.start();
        mover.start();
        System.in.read();
        pipeline.stopping = true;
        long deadline = System.nanoTime() + FINISH_LIMIT.toNanos();
        pipeline.await(writer, deadline);
        if (pipeline.lost.get() != null) {
            throw pipeline.lost.get();
        }
        pipeline.await(mover, deadline);
        System.out.println(pipeline.count);
        System.out.println("transaction restarts by cause: " + pipeline.trouble);
    }

    private void await(Thread thread, long deadline) throws InterruptedException {
        thread.join(Math.max(1, Duration.ofNanos(deadline - System.nanoTime()).toMillis()));
        if (thread.isAlive()) {
            Exception stuck = new Exception("the " + thread.getName() + " is stuck: moved " + moved + " of " + count + ", restarts " + trouble);
            stuck.setStackTrace(thread.getStackTrace());
            stuck.printStackTrace();
            System.exit(1);
        }
    }

    private KafkaProducer<String, String> producer(Map<String, Object> more) {
        Map<String, Object> settings = new HashMap<>(common);
        settings.putAll(more);
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    private void write() {
        long next = 0;
        try (KafkaProducer<String, String> producer = producer(Map.of("delivery.timeout.ms", 300_000, "max.block.ms", 300_000))) {
            while (!stopping) {
                for (int each = 0; each < 2; each++, next++) {
                    producer.send(new ProducerRecord<>(input.topic(), input.partition(), null, Long.toString(next)), (place, error) -> {
                        if (error != null) {
                            lost.compareAndSet(null, error);
                        }
                    });
                }
                Thread.sleep(10);
            }
        } catch (InterruptedException error) {
            lost.set(error);
        }
        count = next;
    }

    private void moveAll() {
        while (true) {
            try {
                move();
                return;
            } catch (KafkaException error) {
                // Start over, like a restarted application.
                trouble.merge(error.getClass().getSimpleName(), 1, Integer::sum);
            }
        }
    }

    /** Returns when everything is moved. */
    private void move() {
        Map<String, Object> reading = new HashMap<>(common);
        reading.putAll(Map.of("group.id", "pipeline", "enable.auto.commit", false, "auto.offset.reset", "earliest", "isolation.level", "read_committed",
            "session.timeout.ms", 6000, "max.poll.records", 200));
        try (KafkaProducer<String, String> producer = producer(Map.of("transactional.id", "pipeline", "transaction.timeout.ms", 10_000));
             KafkaConsumer<String, String> consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer())) {
            producer.initTransactions();
            consumer.subscribe(List.of(input.topic()));
            while (true) {
                ConsumerRecords<String, String> records = consumer.poll(TICK);
                if (records.isEmpty()) {
                    if (isDone(consumer)) {
                        return;
                    }
                    continue;
                }
                producer.beginTransaction();
                for (ConsumerRecord<String, String> record : records) {
                    producer.send(new ProducerRecord<>(output.topic(), output.partition(), null, record.value()));
                }
                producer.sendOffsetsToTransaction(Map.of(input, new OffsetAndMetadata(consumer.position(input))), consumer.groupMetadata());
                producer.commitTransaction();
                moved = consumer.position(input);
            }
        }
    }

    /** Compares with the end of the input, so that lost or duplicated input does not look like a stall. */
    private boolean isDone(KafkaConsumer<String, String> consumer) {
        OffsetAndMetadata committed = consumer.committed(Set.of(input)).get(input);
        return count >= 0 && committed != null && committed.offset() == consumer.endOffsets(Set.of(input)).get(input);
    }
}
