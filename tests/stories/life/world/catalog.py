"""An Iceberg catalogue, and a reader of its snapshots in the history's bucket."""

import io
from collections.abc import Callable
from typing import Any

import fastavro

from iceberg_catalog import IcebergCatalog
from life.world.bucket import Bucket
from operated import Settings

DELETED = 2


class Unreadable(AssertionError):
    """A snapshot names an object that the bucket lacks."""


def partition_of(key: str) -> int:
    """`key` names a data file or its copy."""
    return int(key.rsplit("-", 4)[1])


def key_of(url: str) -> str:
    return url.split("/", 3)[3]


class Catalog(IcebergCatalog):
    def __init__(self, bucket: Bucket) -> None:
        super().__init__()
        self.bucket = bucket
        self.on_commit: Callable[[str], None] | None = None
        """Gets the table's name, before the next commit can begin."""
        self.__enter__()

    def settings(self) -> Settings:
        """Leaves the commit interval at its default."""
        return {name: value for name, value in super().settings().items() if not name.endswith(".ms")}

    def commit(self, name: str, request: Any) -> Any:
        try:
            return super().commit(name, request)
        finally:
            if on_commit := self.on_commit:
                on_commit(name)

    def manifest_list(self, name: str) -> str | None:
        """Returns the key of the current snapshot's list."""
        snapshot = (table := self.tables.get(name)) and table.current_snapshot()
        return key_of(snapshot.manifest_list) if snapshot else None

    def manifests(self, name: str) -> list[str]:
        listed = self.manifest_list(name)
        return [key_of(it["manifest_path"]) for it in self._entries(listed)] if listed else []

    def files(self, name: str) -> list[str]:
        entries = (it for key in self.manifests(name) for it in self._entries(key))
        return [key_of(it["data_file"]["file_path"]) for it in entries if it["status"] != DELETED]

    def last_offsets(self, name: str) -> dict[int, int]:
        """Returns the current snapshot's last offset in each of its partitions."""
        return dict(sorted((partition_of(key), int(key.rsplit("-", 2)[1])) for key in self.files(name)))

    def read(self, name: str) -> list[tuple[str, bytes]]:
        """Returns each file of the current snapshot with its key."""
        return [(key, self._get(key)) for key in self.files(name)]

    def _get(self, key: str) -> bytes:
        if not (found := self.bucket.snapshot().get(key)):
            raise Unreadable(f"the snapshot needs {key}")
        return found.data

    def _entries(self, key: str) -> list[Any]:
        return list(fastavro.reader(io.BytesIO(self._get(key))))
