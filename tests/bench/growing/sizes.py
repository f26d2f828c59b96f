"""The sizes of a cluster, and the dimensions in which it grows."""

from dataclasses import dataclass, replace
from enum import Flag, auto

GROWTH = 10


class Dimension(Flag):
    NOTHING = 0
    AGE = auto()
    PARTITIONS = auto()
    PRODUCERS = auto()

    def __str__(self) -> str:
        return ", ".join(str(each.name).lower() for each in self) or "nothing"


@dataclass(frozen=True)
class Size:
    """`uploads` and `producers` are per partition."""

    partitions: int
    uploads: int
    producers: int

    def grown(self, dimension: Dimension) -> Size:
        field = {Dimension.AGE: "uploads", Dimension.PARTITIONS: "partitions", Dimension.PRODUCERS: "producers"}.get(dimension)
        return replace(self, **{field: GROWTH * getattr(self, field)}) if field else self

    def __str__(self) -> str:
        return f"{self.partitions:,} partitions, each with {self.uploads:,} uploads and {self.producers:,} producers"


# A quiet partition has 90 uploads after five weeks, and 900 after a year.
USUAL = Size(partitions=20, uploads=90, producers=1000)
SMALL = replace(USUAL, partitions=4)
LARGE = Size(partitions=10_000, uploads=900, producers=0)
# The usual size comes first.
COLUMNS = (Dimension.NOTHING, *Dimension)
