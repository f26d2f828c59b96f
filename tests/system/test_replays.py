"""A broker in a small container replays its history within its memory and its disk cache, and downloads each byte once."""

import pytest

from mounts import SmallDisk
from replay_history import MIB, History, write_cold
from replay_steps import producing, replay
from strandline import Strandline


def cache_bytes(broker):
    return sum(file.stat().st_size for file in broker.dir.glob("data/cache/*"))


@pytest.mark.long(reason="costly; CI has the tests of downloads in `tiering`")
def test_a_group_of_thirty_downloads_each_byte_once_beside_a_producer(minio):
    # This is a quarter of 512 partitions with 1 GiB. The group waits for all members, because a rebalance repeats fetches.
    settings = {"strandline.memory.bytes": 256 * MIB, "group.initial.rebalance.delay.ms": None}
    history = History(partitions=128, partition_bytes=3 * MIB, object_bytes=3 * MIB, record_bytes=10_000, batch_records=100)
    with Strandline(minio.settings() | settings, minio.environment()) as broker:
        write_cold(broker, history)
        broker.restart()
        with producing(broker, "live", 1, 5e6):
            replay(broker, history, members=30)
        assert 1 <= broker.metric("strandline_cold_fetch_bytes_total") / history.value_bytes <= 1.2
        assert broker.memory()[1] < 256 * MIB
        assert broker.complaints() == []


def test_the_disk_cache_takes_a_tenth_of_the_whole_disk_and_shrinks_with_it(minio):
    history = History(partitions=1, partition_bytes=2 * MIB, object_bytes=2 * MIB)
    with SmallDisk(1024) as disk, Strandline(minio.settings(), minio.environment(), disk.path / "broker") as broker:
        write_cold(broker, history)
        replay(broker, history)
        assert cache_bytes(broker) == 96 * MIB
        broker.terminate()
        disk.resize(128)
        (disk.path / "other").write_bytes(bytes(40 * MIB))
        broker.start()
        assert cache_bytes(broker) == 0
        replay(broker, history)
        assert cache_bytes(broker) == 12 * MIB
        assert broker.complaints() == []
