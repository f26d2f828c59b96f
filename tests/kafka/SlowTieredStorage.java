import java.io.IOException;
import java.io.InputStream;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.server.log.remote.storage.LocalTieredStorage;
import org.apache.kafka.server.log.remote.storage.LogSegmentData;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentMetadata;
import org.apache.kafka.server.log.remote.storage.RemoteStorageException;
import org.apache.kafka.server.log.remote.storage.RemoteStorageManager;

/** Kafka's tiered storage in a directory, whose reads take longer than a default consumer's fetch waits. */
public final class SlowTieredStorage implements RemoteStorageManager {
    private static final long READ_MS = 700;
    private final LocalTieredStorage storage = new LocalTieredStorage();

    @Override
    public InputStream fetchLogSegment(RemoteLogSegmentMetadata segment, int start) throws RemoteStorageException {
        return fetchLogSegment(segment, start, segment.segmentSizeInBytes());
    }

    @Override
    public InputStream fetchLogSegment(RemoteLogSegmentMetadata segment, int start, int end) throws RemoteStorageException {
        try {
            Thread.sleep(READ_MS);
        } catch (InterruptedException interrupted) {
            throw new RemoteStorageException(interrupted);
        }
        return storage.fetchLogSegment(segment, start, end);
    }

    @Override
    public InputStream fetchIndex(RemoteLogSegmentMetadata segment, IndexType type) throws RemoteStorageException {
        return storage.fetchIndex(segment, type);
    }

    @Override
    public Optional<RemoteLogSegmentMetadata.CustomMetadata> copyLogSegmentData(RemoteLogSegmentMetadata segment, LogSegmentData data)
            throws RemoteStorageException {
        return storage.copyLogSegmentData(segment, data);
    }

    @Override
    public void deleteLogSegmentData(RemoteLogSegmentMetadata segment) throws RemoteStorageException {
        storage.deleteLogSegmentData(segment);
    }

    @Override
    public void configure(Map<String, ?> settings) {
        storage.configure(settings);
    }

    @Override
    public void close() throws IOException {
        storage.close();
    }
}
