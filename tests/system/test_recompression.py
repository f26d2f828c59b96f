"""`strandline.cold.compression=zstd` shrinks small batches, and all clients read the result (K-6)."""

import csv
import io
import itertools
import json
import subprocess

import pytest
from clients import COMMANDS, SARAMA, Client

import ledger
import load
import logfile
import wire
from broker import ROOT
from flight_topic import flights
from operated import eventually, succeeded

ZSTD = {"strandline.cold.compression": "zstd", "retention.ms": -1}


def make_cold(site, topic):
    succeeded(site.command("topics", "upload", topic))
    site.alter(topic, {"local.retention.ms": 1})
    site.await_cold(topic)


@pytest.mark.parametrize("count", [3000, pytest.param(336_776, marks=[pytest.mark.long, pytest.mark.timeout(1200)])])
def test_single_flights_take_at_most_three_tenths_of_their_bytes(operate, count):
    site = operate(1).start()
    site.create("flights", ZSTD)
    rows = itertools.islice(csv.DictReader(io.StringIO(flights().decode())), count)
    typed = ({name: int(it) if it.lstrip("-").isdigit() else it for name, it in row.items()} for row in rows)
    values = [json.dumps(row, separators=(",", ":")).encode() for row in typed]
    producer = load.producer(site.bootstrap, batch_num_messages=1, linger_ms=0)
    for start in range(0, count, 10_000):
        for value in values[start : start + 10_000]:
            producer.produce("flights", value)
        assert producer.flush(120) == 0
    make_cold(site, "flights")
    stored = eventually(lambda: sum(path.stat().st_size for path in site.segment_objects()), "the objects")
    sent = sum(map(len, values))
    print(f"{len(values)} records, {sent} bytes of JSON, {stored} bytes of objects: {stored / sent:.3f}")
    assert stored <= 0.3 * sent
    assert load.read_all(site, "flights", row=lambda it: it.value()) == values


@pytest.mark.long
def test_every_client_reads_joined_batches(operate, tmp_path):
    site, sent = operate(1).start(), ledger.rows(0, 1000)
    site.create("joined", ZSTD)
    for at, codec in enumerate(ledger.CODECS):
        load.send(site, "joined", sent[200 * at : 200 * (at + 1)], compression_type=codec, batch_num_messages=2)
    make_cold(site, "joined")
    with wire.Connection(site.bootstrap) as connection:
        _, last, codec, _ = next(logfile.batches_in(eventually(lambda: wire.fetch(connection, "joined")[2], "a read")))
    assert (last > 100, codec) == (True, "zstd")
    for name in COMMANDS:
        client, found = Client(name, site.bootstrap), []
        # The second run starts within a batch.
        for count in (77, 923):
            client.consume("joined", name, tmp_path / name, count)
            found += ledger.read(tmp_path / name)
        ledger.compare(found, sent, name)
    assert wire.list_offset(site.bootstrap, "joined", 0, ledger.timestamp(77)) == 77
    subprocess.run(["bash", ROOT / "tests/install.sh", "--sarama"], check=True)
    command = [*SARAMA, site.bootstrap, "follow", "joined", "sarama"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as sarama:
        offsets = (int(line.split()[2]) for line in sarama.stdout if line.startswith("read"))
        assert list(itertools.islice(offsets, 1000)) == list(range(1000))
