"""Produces and tiers a year of flight data, kills the broker, and replays every record from the bucket.

    flights.py --store file|s3|minio|gcs|azure
"""

import argparse
import datetime
import json
import sys
import time
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import brokers  # noqa: E402
import clouds  # noqa: E402
import load  # noqa: E402
from bucket_commands import BucketCommands, parsed, says  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from confluent_kafka import Consumer  # noqa: E402
from flight_topic import flights_frame  # noqa: E402
from seaweed import SeaweedFS  # noqa: E402

PARTITIONS = 6
TOPIC = "flights"
# A quarter of the year needs the same kinds of requests, and keeps CI short.
YEAR, QUARTER = 336_776, 84_000


def rows():
    """Returns (key, value, timestamp) for each flight.

    The key is the tail number or None. The value is the row as JSON. The timestamp is the scheduled hour in ms.
    """
    table = flights_frame()
    keys = table["tailnum"].astype(object).where(table["tailnum"].notna(), None)
    values = table.to_json(orient="records", lines=True).splitlines()
    epoch = {hour: int(datetime.datetime.fromisoformat(hour.replace("Z", "+00:00")).timestamp() * 1000) for hour in set(table["time_hour"])}
    return [(key, value, epoch[hour]) for key, value, hour in zip(keys, values, table["time_hour"], strict=True)]


def produce(broker, flights):
    """Produces all flights. Returns {(partition, offset): flight index}, built from the acknowledgements."""
    places, failures = {}, []

    def acknowledged(index):
        def note(error, message):
            if error:
                failures.append(error)
            elif places.setdefault((message.partition(), message.offset()), index) != index:
                failures.append(f"two flights acknowledged at {message.partition()}/{message.offset()}")
        return note

    producer = load.producer(broker.bootstrap, compression_type="lz4", queue_buffering_max_messages=200_000)
    for index, (key, value, timestamp) in enumerate(flights):
        while True:
            try:
                producer.produce(TOPIC, key=key, value=value, timestamp=timestamp, on_delivery=acknowledged(index))
                break
            except BufferError:
                producer.poll(0.1)
        producer.poll(0)
    left = producer.flush(120)
    require(not failures and not left, f"{len(failures)} failed ({failures[:2]}), {left} not acknowledged")
    equal(len(places), len(flights), "acknowledged offsets")
    return places


def replay(broker, flights, places, group, timeout=180):
    """Reads everything in a group and compares each record with the flight that was acknowledged at its offset."""
    consumer = Consumer({"bootstrap.servers": broker.bootstrap, "group.id": group, "auto.offset.reset": "earliest",
                         "enable.auto.commit": False, "check.crcs": True})
    consumer.subscribe([TOPIC])
    following, count, deadline = dict.fromkeys(range(PARTITIONS), 0), 0, time.monotonic() + timeout
    while count < len(flights):
        for message in consumer.consume(5000, timeout=1.0):
            require(not message.error(), f"after {count}: {message.error()}")
            place = (message.partition(), message.offset())
            equal(message.offset(), following[message.partition()], f"offset in partition {message.partition()}")
            following[message.partition()] += 1
            key, value, timestamp = flights[places[place]]
            same = (message.key() == (None if key is None else key.encode()) and message.value() == value.encode()
                    and message.timestamp()[1] == timestamp)
            require(same, f"{place}: {message.key()} {message.timestamp()} {message.value()[:80]}, expected {key} {timestamp} {value[:80]}")
            count += 1
        require(time.monotonic() < deadline, f"{count} of {len(flights)} records after {timeout} s")
    consumer.commit(asynchronous=False)
    consumer.close()
    return following


def check_tier(bucket, flights, places, state):
    """Compares the output of `strandline tier` with the produced flights. Returns the total size."""
    partitions = parsed(bucket.tier(TOPIC, "--json"))["partitions"]
    equal([each["partition"] for each in partitions], list(range(PARTITIONS)), "partitions")
    for each, (local_start, end) in zip(partitions, state, strict=True):
        [stored] = each["ranges"]
        require(stored["first_offset"] == 0 and local_start <= stored["last_offset"] + 1 <= end, f"{stored}, local: {local_start} to {end}")
        times = [flights[places[each["partition"], offset]][2] for offset in range(stored["last_offset"] + 1)]
        equal(stored["max_timestamp_ms"], max(times), "newest timestamp")
        require(min(times) <= stored["min_timestamp_ms"] <= times[0], f"oldest timestamp of {stored}")
    says(bucket.tier(TOPIC, "--segments"), 0, "2013-01-01T")
    return sum(each["ranges"][0]["bytes"] for each in partitions)


def story(suite, broker, bucket, count=YEAR):
    """`bucket` is None if the broker is Kafka."""
    with suite.check(f"produce {count:,} flights", needed=True):
        flights = rows()
        equal(len(flights), 336_776, "flights in the package")
        del flights[count:]
        json.loads(flights[0][1])
        load.create(broker, TOPIC, PARTITIONS, segment_bytes=1048576, retention_ms=-1, local_retention_ms=1000, remote_storage_enable="true")
        with ThreadPoolExecutor() as pool:
            producing, verified = pool.submit(produce, broker, flights), []
            while bucket and wait([producing], timeout=0.5).not_done:
                verified.append(bucket.verify())
        places = producing.result()
    if bucket:
        with suite.check("verify gave no false alarm during the uploads"):
            for done in verified:
                says(done, 0, "Checked")
    with suite.check("S1: all but the active segments are tiered and deleted locally", needed=True):
        if count < 336_776:
            # The active segments are a large share of the data, so their upload during the replay would distort the metrics.
            wait_until(lambda: broker.metric("strandline_log_bytes", topic=TOPIC) == 0, "all records to leave the disk", 120, interval=0.2)
        state = broker.wait_cold(TOPIC, PARTITIONS, timeout=180)
        cold = sum(local for local, _ in state)
        require(cold > len(flights) // 2, f"only {cold} of {len(flights)} records are cold: {state}")
    with suite.check("kill -9 and restart", needed=True):
        broker.kill()
        broker.start()
        after = broker.wait_cold(TOPIC, PARTITIONS)
        # retention may have rolled and tiered the active segments in the meantime
        require(all(local <= later and end == same for (local, end), (later, same) in zip(state, after)),
                f"(local start, end) of each partition were {state}, and are {after}")
    with suite.check("P4: replay from the beginning in a group, every record compared"):
        replay(broker, flights, places, "replay")
    if broker.kind == "strandline":
        with suite.check("the metrics show that the replay came from the bucket"):
            tiered = broker.metric("strandline_tiered_bytes", topic=TOPIC)
            fetched = broker.metric("strandline_cold_fetch_bytes_total")
            got = broker.metric("strandline_store_bytes_total", op="get")
            print(f"     tiered {tiered:.0f} bytes, cold fetches {fetched:.0f}, GET {got:.0f} bytes in "
                  f"{broker.metric('strandline_store_requests_total', op='get'):.0f} requests", flush=True)
            require(fetched >= 0.95 * tiered, f"cold fetches of {fetched} bytes, {tiered} are tiered")
            require(0.95 * tiered <= got <= 2 * tiered, f"GETs of {got} bytes, {tiered} are tiered")
            require((broker.metric("strandline_tier_lag_bytes", topic=TOPIC) or 0) <= PARTITIONS * 1048576, "tier lag")
    with suite.check("replay again after a clean restart"):
        broker.restart()
        replay(broker, flights, places, "again")
    if bucket:
        with suite.check("tier shows the tiered offsets and times, and verify checks all of them"):
            size = check_tier(bucket, flights, places, after)
            report = bucket.expect()
            require(report["partitions"] == PARTITIONS and report["bytes"] >= size, f"{size} bytes are tiered: {report}")


def main():
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--store", choices=("file", "s3", "minio", "gcs", "azure"), default="file")
    options.add_argument("--quarter", action="store_true", help="with s3, send only a quarter of the year")
    chosen = options.parse_args()
    store = chosen.store
    suite = Suite(f"flights-{store}")
    is_strandline = brokers.chosen() in ("strandline", "cluster")
    with suite.story():
        if store == "file":
            with brokers.make() as broker:
                with suite.story():
                    story(suite, broker, BucketCommands.directory(broker.bucket_dir()) if is_strandline else None)
                brokers.check_log(suite, broker)
        elif store in clouds.EMULATORS:
            clouds.run(suite, store, lambda *arguments: story(*arguments, count=QUARTER))
        else:
            with SeaweedFS(tls=True) as s3, brokers.make(settings=s3.settings(), env=s3.environment()) as broker:
                with suite.story():
                    read_only = BucketCommands(s3.settings(), s3.environment("reader", "reader-secret"))
                    story(suite, broker, read_only if is_strandline else None, count=QUARTER if chosen.quarter else YEAR)
                brokers.check_log(suite, broker, allow=["starting without the object store"])
    suite.finish()


if __name__ == "__main__":
    main()
