"""Hand-encoded Kafka requests for cases that clients cannot send, such as specific versions and malformed bytes."""

import collections
import contextlib
import socket
import struct

from crc32c import crc32c

LATEST, EARLIEST, MAX_TIMESTAMP, EARLIEST_LOCAL, LATEST_TIERED = -1, -2, -3, -4, -5
# The types of config resources.
TOPIC, BROKER = 2, 4
# The ssl.SSLContext for each address that needs TLS.
TLS = {}


class Closed(Exception):
    """The broker closed the connection instead of responding."""


def string(text):
    return struct.pack(">h", -1) if text is None else struct.pack(">h", len(text.encode())) + text.encode()


def uvarint(value):
    out = bytearray()
    while value >= 0x80:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    out.append(value)
    return bytes(out)


def compact(text):
    return uvarint(0) if text is None else uvarint(len(text.encode()) + 1) + text.encode()


def compact_bytes(data):
    return uvarint(0) if data is None else uvarint(len(data) + 1) + data


# First flexible version by API key (None: never). Unlisted APIs are flexible from version 0.
FLEXIBLE = {0: 9, 1: 12, 2: 6, 3: 9, 8: 8, 9: 6, 10: 3, 11: 6, 12: 4, 13: 4, 14: 4, 15: 5, 16: 3, 17: None, 18: 3, 19: 5, 20: 4,
            21: 2, 22: 2, 23: 4, 24: 3, 25: 3, 26: 3, 27: 1, 28: 3, 29: 2, 30: 2, 31: 2, 32: 4, 33: 2, 34: 2, 35: 2, 36: 2,
            37: 2, 38: 2, 39: 2, 40: 2, 41: 2, 42: 2, 43: 2, 44: 1, 47: None, 48: 1, 49: 1}


def flexible(key, version):
    first = FLEXIBLE.get(key, 0)
    return first is not None and version >= first


class Connection:
    """One socket; requests are sent and responses read separately so that tests can pipeline."""

    def __init__(self, address, timeout=10, receive_buffer=None, tls=None, source=None):
        # Use the first address of a list.
        host, port = address.split(",")[0].rsplit(":", 1)
        self.socket = socket.socket()
        if receive_buffer:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
        if source:
            self.socket.bind((source, 0))
        self.socket.settimeout(timeout)
        self.socket.connect((host, int(port)))
        if tls := tls or TLS.get(f"{host}:{port}"):
            self.socket = tls.wrap_socket(self.socket, server_hostname=host)
        self.correlation = 0

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def frame(self, payload, length=None):
        """Sends a frame; `length` overrides the length that is announced."""
        self.socket.sendall(struct.pack(">i", len(payload) if length is None else length) + payload)

    def header(self, key, version, client_id="tests"):
        self.correlation += 1
        head = struct.pack(">hhi", key, version, self.correlation) + string(client_id)
        return head + (b"\0" if flexible(key, version) else b"")

    def send(self, key, version, body, client_id="tests"):
        self.frame(self.header(key, version, client_id) + body)
        return self.correlation

    def receive(self):
        """Returns the next response without its length prefix."""
        length = struct.unpack(">i", self.exactly(4))[0]
        return self.exactly(length)

    def ask(self, key, version, body, client_id="tests"):
        """Sends a request and returns a Reader for the response body."""
        return self.answer(key, version, self.send(key, version, body, client_id))

    def answer(self, key, version, expected):
        """Receives the next response, checks its correlation id and returns a Reader for its body."""
        reader = Reader(self.receive())
        got = reader.int32()
        if got != expected:
            raise AssertionError(f"correlation id {got} for request {expected}")
        if flexible(key, version) and key != 18:
            reader.tags()
        return reader

    def closed(self):
        """Returns whether the broker closed the connection. Raises a timeout if it neither responds nor closes."""
        try:
            return self.socket.recv(1) == b""
        except ConnectionError:
            return True

    def exactly(self, count):
        """Reads exactly `count` bytes."""
        data = bytearray()
        while len(data) < count:
            try:
                piece = self.socket.recv(min(count - len(data), 1 << 20))
            except ConnectionError as error:
                raise Closed(str(error)) from None
            if not piece:
                raise Closed("connection closed by the broker")
            data += piece
        return bytes(data)


class Reader:
    def __init__(self, data):
        self.data, self.at = data, 0

    def take(self, count):
        if count < 0 or self.at + count > len(self.data):
            raise AssertionError(f"response too short: {count} more bytes at {self.at} of {len(self.data)}")
        self.at += count
        return self.data[self.at - count:self.at]

    def _number(self, form, size):
        return struct.unpack(form, self.take(size))[0]

    def int8(self):
        return self._number(">b", 1)

    def int16(self):
        return self._number(">h", 2)

    def int32(self):
        return self._number(">i", 4)

    def int64(self):
        return self._number(">q", 8)

    def uvarint(self):
        value = shift = 0
        while True:
            byte = self.take(1)[0]
            value |= (byte & 0x7F) << shift
            if byte < 0x80:
                return value
            shift += 7

    def string(self):
        length = self.int16()
        return None if length < 0 else self.take(length).decode()

    def compact(self):
        length = self.uvarint()
        return None if length == 0 else self.take(length - 1).decode()

    def tags(self):
        for _ in range(self.uvarint()):
            self.uvarint()
            self.take(self.uvarint())


def api_versions(address):
    """Returns the advertised versions as {api key: (min, max)}."""
    with Connection(address) as connection:
        reader = connection.ask(18, 0, b"")
        error = reader.int16()
        if error:
            raise AssertionError(f"ApiVersions error {error}")
        return {reader.int16(): (reader.int16(), reader.int16()) for _ in range(reader.int32())}


class OffsetError(Exception):
    """ListOffsets returned this Kafka error code."""

    def __init__(self, code):
        super().__init__(f"ListOffsets error {code}")
        self.code = code


NOT_LEADER_OR_FOLLOWER, NOT_COORDINATOR, KAFKA_STORAGE_ERROR = 6, 16, 56


def list_offset(address, topic, partition, timestamp, isolation=0, version=9, want_timestamp=False):
    """Sends ListOffsets for one partition, trying each address until it finds the leader. Raises OffsetError on an error code."""
    first, *others = address.split(",")
    try:
        return list_offset_at(first, topic, partition, timestamp, isolation, version, want_timestamp)
    except (OffsetError, ConnectionRefusedError) as error:
        if not others or getattr(error, "code", NOT_LEADER_OR_FOLLOWER) != NOT_LEADER_OR_FOLLOWER:
            raise
    return list_offset(",".join(others), topic, partition, timestamp, isolation, version, want_timestamp)


def list_offset_body(topic, partition, timestamp, isolation=0, version=9):
    body = (struct.pack(">ib", -1, isolation) + uvarint(2) + compact(topic) + uvarint(2)
            + struct.pack(">iiq", partition, -1, timestamp) + b"\0\0\0")
    return body[:-1] + struct.pack(">i", 10000) + b"\0" if version >= 10 else body


def list_offset_at(address, topic, partition, timestamp, isolation, version, want_timestamp):
    """Sends ListOffsets to one broker."""
    with Connection(address) as connection:
        reader = connection.ask(2, version, list_offset_body(topic, partition, timestamp, isolation, version))
        reader.int32()
        reader.uvarint()
        reader.compact()
        reader.uvarint()
        reader.int32()
        error = reader.int16()
        found, offset = reader.int64(), reader.int64()
        if error:
            raise OffsetError(error)
        return (offset, found) if want_timestamp else offset


def create_topic(address, topic, partitions=1, configs=None, version=5, replicas=-1, timeout=30, assignment=None):
    """Sends CreateTopics to one broker and returns (error code, message)."""
    entries = b"".join(compact(name) + compact(value) + b"\0" for name, value in (configs or {}).items())
    placement = struct.pack(">ih", partitions, replicas) + uvarint(1)
    if assignment:
        ids = uvarint(len(assignment) + 1) + struct.pack(f">{len(assignment)}i", *assignment) + b"\0"
        placement = struct.pack(">ih", -1, -1) + uvarint(partitions + 1) + b"".join(struct.pack(">i", index) + ids for index in range(partitions))
    body = (uvarint(2) + compact(topic) + placement + uvarint(len(configs or {}) + 1)
            + entries + b"\0" + struct.pack(">ib", 1000 * timeout, 0) + b"\0")
    with Connection(address, timeout=timeout + 1) as connection:
        reader = connection.ask(19, version, body)
        reader.int32()
        reader.uvarint()
        reader.compact()
        return reader.int16(), reader.compact()


def delete_topic(address, topic):
    """Sends DeleteTopics to one broker and returns the error code."""
    with Connection(address, timeout=31) as connection:
        reader = connection.ask(20, 4, uvarint(2) + compact(topic) + struct.pack(">i", 30000) + b"\0")
        reader.int32()
        reader.uvarint()
        reader.compact()
        return reader.int16()


def set_topic_config(address, topic, name, value):
    return set_config(address, TOPIC, topic, name, value)


def set_config(address, kind, resource, name, value):
    """Sends IncrementalAlterConfigs to one broker and returns the error code."""
    body = struct.pack(">ib", 1, kind) + string(resource) + struct.pack(">i", 1) + string(name) + b"\0" + string(str(value)) + b"\0"
    with Connection(address, timeout=31) as connection:
        reader = connection.ask(44, 0, body)
    reader.take(8)
    return reader.int16()


def controller(address, timeout=5):
    """Returns the quorum leader's node id (DescribeQuorum v0), or None if there is no leader."""
    body = uvarint(2) + compact("__cluster_metadata") + uvarint(2) + struct.pack(">i", 0) + b"\0\0\0"
    with Connection(address, timeout=timeout) as connection:
        reader = connection.ask(55, 0, body)
        if reader.int16():
            return None
        reader.uvarint()
        reader.compact()
        reader.uvarint()
        reader.int32()
        error, leader = reader.int16(), reader.int32()
        return None if error or leader < 0 else leader


def varint(value):
    return uvarint((value << 1) ^ (value >> 63) if value < 0 else value << 1)


def record(offset_delta, key, value, timestamp_delta=0):
    def blob(data):
        return varint(-1) if data is None else varint(len(data)) + data
    body = b"\0" + varint(timestamp_delta) + varint(offset_delta) + blob(key) + blob(value) + varint(0)
    return varint(len(body)) + body


def batch(records, codec=0, count=1, magic=2, crc=None, base_timestamp=1_700_000_000_000, attributes=None, producer=(-1, -1, -1),
          length=None, last_offset_delta=None, base_offset=0):
    """Builds a batch from encoded records, which must already be compressed with `codec`. Header fields can be set to invalid values."""
    tail = struct.pack(">hiqqqhii", codec if attributes is None else attributes,
                       count - 1 if last_offset_delta is None else last_offset_delta, base_timestamp, base_timestamp,
                       *producer, count) + records
    checksum = crc32c(tail) if crc is None else crc
    rest = struct.pack(">ibI", -1, magic, checksum) + tail
    return struct.pack(">qi", base_offset, len(rest) if length is None else length) + rest


def produce_body(topic, partition, records, acks=-1, timeout_ms=10000):
    """Encodes a Produce request body for versions 9 to 12, which use topic names."""
    return (compact(None) + struct.pack(">hi", acks, timeout_ms) + uvarint(2) + compact(topic) + uvarint(2)
            + struct.pack(">i", partition) + compact_bytes(records) + b"\0\0\0")


def produce(connection, topic, partition, records, acks=-1, version=9):
    """Produces one batch; returns (error code, base offset, error message)."""
    return produce_answer(connection.ask(0, version, produce_body(topic, partition, records, acks)))


def produce_answer(reader):
    """Parses the response for one batch into (error code, base offset, error message)."""
    reader.uvarint()
    reader.compact()
    reader.uvarint()
    reader.int32()
    error, base = reader.int16(), reader.int64()
    reader.int64()
    reader.int64()
    for _ in range(max(reader.uvarint() - 1, 0)):
        reader.int32()
        reader.compact()
        reader.tags()
    return error, base, reader.compact()


def fetch_many_body(places, max_wait=500, min_bytes=1, max_bytes=1 << 20, rack="", partition_bytes=None):
    """Encodes a sessionless Fetch v12 request body for a list of (topic, partition, offset)."""
    topics = [compact(topic) + uvarint(2) + struct.pack(">iiqiqi", partition, -1, offset, -1, -1, partition_bytes or max_bytes) + b"\0\0"
              for topic, partition, offset in places]
    return (struct.pack(">iiii", -1, max_wait, min_bytes, max_bytes) + struct.pack(">bii", 0, 0, -1) + uvarint(len(topics) + 1)
            + b"".join(topics) + uvarint(1) + compact(rack) + b"\0")


def fetch_body(topic, offset=0, partition=0, **options):
    return fetch_many_body([(topic, partition, offset)], **options)


def fetch_many(connection, places, client_id="tests", **options):
    """Sends a Fetch. Returns the top-level error code and [(topic, error code, high watermark, record bytes)] in response order."""
    reader = connection.ask(1, 12, fetch_many_body(places, **options), client_id)
    reader.int32()
    top = reader.int16()
    reader.int32()
    found = []
    for _ in range(reader.uvarint() - 1):
        topic = reader.compact()
        for _ in range(reader.uvarint() - 1):
            reader.int32()
            error, high_watermark = reader.int16(), reader.int64()
            reader.int64()
            reader.int64()
            for _ in range(max(reader.uvarint() - 1, 0)):
                reader.take(16)
                reader.tags()
            reader.int32()
            found.append((topic, error, high_watermark, reader.take(max(reader.uvarint() - 1, 0))))
            reader.tags()
        reader.tags()
    return top, found


def fetch(connection, topic, offset=0, partition=0, **options):
    """Fetches from one partition; returns (error code, high watermark, record bytes)."""
    top, found = fetch_many(connection, [(topic, partition, offset)], **options)
    return (top, -1, b"") if top else found[0][1:]


def reassign(address, topic, partition, replicas, may_change_factor=True, timeout=10):
    """Sends AlterPartitionReassignments for one partition and returns the error code. `replicas=None` cancels the reassignment."""
    ids = uvarint(0) if replicas is None else uvarint(len(replicas) + 1) + struct.pack(f">{len(replicas)}i", *replicas)
    body = (struct.pack(">i?", 1000 * timeout, may_change_factor) + uvarint(2) + compact(topic) + uvarint(2) + struct.pack(">i", partition)
            + ids + b"\0\0\0")
    with Connection(address, timeout=timeout + 1) as connection:
        reader = connection.ask(45, 1, body)
        reader.take(5)
        if error := reader.int16():
            return error
        reader.compact()
        reader.uvarint()
        reader.compact()
        reader.uvarint()
        reader.int32()
        return reader.int16()


def end_of_epoch(address, topic, partition, epoch):
    """Sends OffsetForLeaderEpoch without a current leader epoch. Returns (error code, end offset)."""
    with Connection(address) as connection:
        reader = connection.ask(23, 2, struct.pack(">i", 1) + string(topic) + struct.pack(">iiii", 1, partition, -1, epoch))
    reader.int32(), reader.int32(), reader.string(), reader.int32()
    error, _, _, end = reader.int16(), reader.int32(), reader.int32(), reader.int64()
    return error, end


def elect_preferred_leaders(address):
    """Sends ElectLeaders for all partitions."""
    with Connection(address) as connection:
        connection.ask(43, 0, struct.pack(">ii", -1, 5000))


Partition = collections.namedtuple("Partition", "leader replicas isr")


def partitions(address, timeout=5):
    """Returns {(topic, index): Partition} for all topics, from one broker's Metadata v1 response."""
    with Connection(address, timeout=timeout) as connection:
        reader = connection.ask(3, 1, struct.pack(">i", -1))
    for _ in range(reader.int32()):
        reader.int32(), reader.string(), reader.int32(), reader.string()
    reader.int32()
    found = {}
    for _ in range(reader.int32()):
        _, topic, _ = reader.int16(), reader.string(), reader.int8()
        for _ in range(reader.int32()):
            _, index, leader = reader.int16(), reader.int32(), reader.int32()
            replicas, isr = ([reader.int32() for _ in range(reader.int32())] for _ in range(2))
            found[topic, index] = Partition(leader, replicas, isr)
    return found


def leader_of(address, topic, partition=0):
    """Returns the address of the partition's leader from a comma-separated list."""
    for each in address.split(","):
        with contextlib.suppress(OffsetError):
            list_offset(each, topic, partition, EARLIEST)
            return each
    raise AssertionError(f"no broker leads {topic}-{partition}")


def init_producer_id(address, transactional_id):
    """Sends InitProducerId to each address until it finds the coordinator. Returns (error code, producer id, epoch)."""
    for each in address.split(","):
        with Connection(each) as connection:
            answer = connection.ask(22, 1, string(transactional_id) + struct.pack(">i", 60000))
        answer.int32()
        if (error := answer.int16()) != NOT_COORDINATOR:
            break
    return error, answer.int64(), answer.int16()
