"""Reads what a sample's cluster serves, in the form of its `expected.json`. It sends only requests that its release had."""

import json
import time
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import fastavro
import pyarrow.parquet
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition
from confluent_kafka.admin import AdminClient
from pyiceberg.table.metadata import TableMetadataUtil

import access
import messages
import quota_requests
import wire
from checks import require
from iceberg_catalog import IcebergCatalog
from operated import LIMIT_S, eventually
from sample_cluster import BUCKET_URL, SampleCluster
from share_group import GROUP_RESOURCE, ShareGroup, call

Json = dict[str, Any]

UNDECIDED = "undecided"
"""The topic with an open transaction. Its end moves when that times out."""
TRANSACTIONAL_ID = "payer"
USERS = {"alice": "SCRAM-SHA-256", "bob": "SCRAM-SHA-512"}
NAMESPACE = "kafka"
EFFECTIVE_SETTINGS = ("cleanup.policy", "remote.storage.enable")
"""A topic must keep these values, even if they were defaults."""
# The sources of settings in DescribeConfigs.
OF_TOPIC, OF_BROKER, OF_CLUSTER, OF_GROUP = 1, 2, 3, 8


@dataclass(frozen=True, order=True)
class Release:
    """A version, and the stored features that it has."""

    version: tuple[int, ...]

    @classmethod
    def parse(cls, text: str) -> Release:
        return cls(tuple(map(int, text.split("."))))

    @property
    def has_clusters(self) -> bool:
        return self.version >= (0, 2)

    @property
    def has_level_1(self) -> bool:
        """Cuts, users, ACLs, quotas, consumer groups and tables."""
        return self.version >= (0, 3)

    @property
    def has_level_2(self) -> bool:
        """The undo window, imports, share groups, recompression and compaction in the bucket."""
        return self.version >= (0, 4)

    @property
    def has_level_3(self) -> bool:
        """Rewinds, the undo of compaction, replication through the bucket and tables of compacted topics."""
        return self.version >= (0, 5)


def ask(address: str, api: str, version: int, request: Mapping[str, object]) -> Any:
    """Retries until the response has no error."""

    def attempt() -> Any:
        response = call(address, api, version, request)
        require(not messages.errors(response), str(response))
        return response

    return eventually(attempt, api)


# Records


def line_of(record: Message) -> str:
    return f"{record.offset()} {record.timestamp()[1]} {record.key()!r} {record.value()!r} {record.headers() or []}"


def consume(address: str, partitions: Iterable[tuple[str, int]], isolation: str) -> dict[str, list[Message]]:
    assignment = [TopicPartition(topic, index, OFFSET_BEGINNING) for topic, index in partitions]
    found: dict[str, list[Message]] = {f"{each.topic}-{each.partition}": [] for each in assignment}
    settings = {"isolation.level": isolation, "check.crcs": True, "enable.partition.eof": True, "fetch.wait.max.ms": 100}
    consumer = Consumer(
        {"bootstrap.servers": address, "group.id": "none", "enable.auto.commit": False, "log_level": 0} | settings
    )
    unread = set(found)
    deadline = time.monotonic() + LIMIT_S
    try:
        consumer.assign(assignment)
        while unread:
            require(time.monotonic() < deadline, f"{sorted(unread)} did not reach their end with {isolation}")
            for record in consumer.consume(1000, 0.05):
                name = f"{record.topic()}-{record.partition()}"
                error = record.error()
                if error is None:
                    found[name].append(record)
                elif error.code() == KafkaError._PARTITION_EOF:
                    unread.discard(name)
                else:
                    raise KafkaException(error)
    finally:
        consumer.close()
    return found


def newest_of_each_key(records: Sequence[Message]) -> list[Message]:
    newest = {record.key(): record for record in records}
    return [record for record in records if newest[record.key()] is record]


def offset(address: str, topic: str, index: int, timestamp: int) -> int:
    [found] = eventually(lambda: [wire.list_offset(address, topic, index, timestamp)], f"an offset of {topic}-{index}")
    return int(found)


def logs(address: str, topics: Json) -> Json:
    """Returns each partition's offsets and records. A compaction does not change the result."""
    partitions = [(topic, index) for topic, about in topics.items() for index in range(about["partitions"])]
    committed = consume(address, partitions, "read_committed")
    everything = consume(address, partitions, "read_uncommitted")
    found = {}
    for topic, index in partitions:
        name = f"{topic}-{index}"
        records = committed[name]
        visible = set(map(line_of, records))
        log: Json = {"uncommitted": [line for line in map(line_of, everything[name]) if line not in visible]}
        if "compact" in topics[topic]["settings"]["cleanup.policy"]:
            records = newest_of_each_key(records)
        else:
            log["start"] = offset(address, topic, index, wire.EARLIEST)
            if records:
                middle = records[len(records) // 2].timestamp()[1]
                log["offset_by_time"] = {str(middle): offset(address, topic, index, middle)}
        if topic != UNDECIDED:
            log["end"] = offset(address, topic, index, wire.LATEST)
        found[name] = log | {"records": list(map(line_of, records))}
    return found


class Writer:
    """A producer that notes its acknowledged records by partition."""

    def __init__(self, address: str, settings: Mapping[str, object] | None = None) -> None:
        self.producer = Producer({"bootstrap.servers": address, "enable.idempotence": True, "log_level": 0, **(settings or {})})
        self.written: dict[str, list[str]] = {}
        self.errors: list[KafkaError] = []

    def send(self, topic: str, index: int, key: bytes | None, value: bytes | None, **fields: Any) -> None:
        def note(error: KafkaError | None, record: Message) -> None:
            if error:
                self.errors.append(error)
            else:
                # A delivery report lacks the headers.
                line = line_of(record).removesuffix("[]") + str(fields.get("headers", []))
                self.written.setdefault(f"{topic}-{index}", []).append(line)

        self.producer.produce(topic, value, key, index, on_delivery=note, **fields)

    def flush(self) -> None:
        require(self.producer.flush(LIMIT_S) == 0 and not self.errors, f"records were not acknowledged: {self.errors}")


# Metadata


def settings(address: str, kind: int, name: str, source: int) -> dict[str, str]:
    """Returns the settings that were set on this resource."""
    request = {"Resources": [{"ResourceType": kind, "ResourceName": name, "ConfigurationKeys": None}]}
    [result] = ask(address, "DescribeConfigs", 4, request)["Results"]
    return {
        each["Name"]: each["Value"]
        for each in result["Configs"]
        if each["ConfigSource"] == source or (kind == wire.TOPIC and each["Name"] in EFFECTIVE_SETTINGS)
    }


def topics(address: str) -> Json:
    return {
        topic["Name"]: {
            "id": topic["TopicId"].hex(),
            "partitions": len(topic["Partitions"]),
            "settings": settings(address, wire.TOPIC, topic["Name"], OF_TOPIC),
        }
        for topic in ask(address, "Metadata", 12, {"Topics": None})["Topics"]
        if not topic["IsInternal"]
    }


def replicas(address: str) -> Json:
    return {f"{topic}-{index}": str(partition.replicas) for (topic, index), partition in wire.partitions(address).items()}


def groups(site: SampleCluster) -> Json:
    """Returns each group's type and offsets."""
    found = {}
    for node in site.nodes.values():
        for group in ask(node.bootstrap, "ListGroups", 5, {})["Groups"]:
            name = group["GroupId"]
            if group["GroupType"].lower() == "share":
                progress = ShareGroup(site, name).progress()
                offsets: Json = {f"{topic}-{index}": each.start_offset for (topic, index), each in progress.items()}
            else:
                response = ask(node.bootstrap, "OffsetFetch", 7, {"GroupId": name, "Topics": None, "RequireStable": True})
                offsets = {
                    f"{topic['Name']}-{each['PartitionIndex']}": f"{each['CommittedOffset']} {each['Metadata']!r}"
                    for topic in response["Topics"]
                    for each in topic["Partitions"]
                }
            found[name] = {"type": group["GroupType"].lower(), "offsets": offsets}
    return found


def users(address: str) -> Json:
    results = ask(address, "DescribeUserScramCredentials", 0, {"Users": None})["Results"]
    return {each["User"]: sorted(map(str, each["CredentialInfos"])) for each in results}


def visible_topics(address: str, user: str) -> list[str]:
    """Logs in, and returns the topics that the ACLs let the user see."""
    login = {"sasl.mechanism": USERS[user], "sasl.username": user, "sasl.password": access.PASSWORD}
    client = AdminClient({"bootstrap.servers": address, "security.protocol": "SASL_PLAINTEXT", **login})
    return sorted(client.list_topics(timeout=LIMIT_S).topics)


def quotas(address: str) -> Json:
    _, _, found = quota_requests.describe(address)
    return {str(entity): values for entity, values in found.items()}


# Tables


def rows(files: Iterable[Path]) -> list[str]:
    """Returns the rows without their null columns, which a merge of files can add."""
    found = [row for file in files for row in pyarrow.parquet.ParquetFile(file).read().to_pylist()]
    found.sort(key=lambda row: (row["partition"], row["offset"]))
    return [" ".join(f"{name}={value}" for name, value in sorted(row.items()) if value is not None) for row in found]


def tables(site: SampleCluster, catalog: IcebergCatalog) -> Json:
    """Returns the rows of each table's files, and those of the current snapshot of each Iceberg table."""

    def local(url: str) -> Path:
        return site.cluster.bucket / url.removeprefix(f"{BUCKET_URL}/")

    def entries(url: str) -> list[Any]:
        with local(url).open("rb") as file:
            return list(fastavro.reader(file))

    found = {folder.name: rows(folder.rglob("*.parquet")) for folder in site.cluster.bucket.glob("tables/*")}
    for name, table in dict(catalog.tables).items():
        manifests = entries(table.current_snapshot().manifest_list)
        listed = [entry for manifest in manifests for entry in entries(manifest["manifest_path"])]
        deleted = 2
        found[f"{NAMESPACE}.{name}"] = rows(local(it["data_file"]["file_path"]) for it in listed if it["status"] != deleted)
    return found


def save_catalog(catalog: IcebergCatalog, disk: Path) -> None:
    saved = {name: catalog.loaded(name)["metadata"] for name in catalog.tables}
    (disk / "catalog.json").write_text(json.dumps(saved))


def load_catalog(catalog: IcebergCatalog, disk: Path) -> None:
    for name, table in json.loads((disk / "catalog.json").read_text()).items():
        catalog.namespaces.add(NAMESPACE)
        catalog.tables[name] = TableMetadataUtil.parse_obj(table)


def state(site: SampleCluster, release: Release) -> Json:
    """Returns all that the brokers serve."""
    address = site.bootstrap
    found: Json = {"cluster": {"id": site.cluster_id()}, "topics": topics(address), "replicas": replicas(address)}
    found["logs"] = logs(address, found["topics"])
    found["groups"] = groups(site)
    found["settings"] = {
        "cluster": settings(address, wire.BROKER, "", OF_CLUSTER),
        "broker 1": settings(site.nodes[1].bootstrap, wire.BROKER, "1", OF_BROKER),
    }
    if release.has_level_1:
        found["settings"] |= {f"group {name}": settings(address, GROUP_RESOURCE, name, OF_GROUP) for name in found["groups"]}
        found["users"] = users(address)
        found["logins"] = {user: visible_topics(site.login_address, user) for user in USERS}
        found["acls"] = {"all": sorted(map(str, access.stored(address)))}
        found["quotas"] = quotas(address)
    return found
