"""Decides whether a count grows faster than its job."""

from growing.meter import KIB, MIB, Count
from growing.rows import Row
from growing.sizes import GROWTH, Dimension, Size

# The other counts depend on timing and on the machine's load.
DECISIVE = (Count.REQUESTS, Count.STORE_BYTES, Count.DISK_BYTES)
FULL_LIST_BYTES = 128 * KIB
# A factor and a constant. The constants cover one periodic task, such as a check of the store's clock or a checkpoint.
SLACK = {
    Count.REQUESTS: (1.5, 12),
    Count.STORE_BYTES: (1.5, FULL_LIST_BYTES),
    Count.DISK_BYTES: (2, 512 * KIB),
    Count.CONNECTIONS: (2, 64),
    Count.MEMORY_BYTES: (1.25, 16 * MIB),
    Count.CPU_S: (2, 0.1),
}


def followed(row: Row, count: Count) -> Dimension:
    """Returns the dimensions in proportion to which a count may grow."""
    if count is Count.MEMORY_BYTES:
        # A broker holds its partitions and their producers during any job.
        return row.follows | Dimension.PARTITIONS | Dimension.PRODUCERS
    if count is Count.CONNECTIONS:
        return Dimension.NOTHING
    return row.follows | row.follows_locally if count in (Count.DISK_BYTES, Count.CPU_S) else row.follows


def limit(row: Row, count: Count, usual: float, size: Size, dimension: Dimension) -> float:
    """Returns the highest acceptable value after growth in one dimension. `usual` is the value at `size`."""
    factor, constant = SLACK[count]
    if count is Count.STORE_BYTES and dimension is Dimension.AGE:
        constant += row.sealed_lists * size.partitions * FULL_LIST_BYTES
    if count is Count.DISK_BYTES and dimension is Dimension.PARTITIONS and dimension in followed(row, count):
        # The periodic task grows with the partitions too, also if the usual job has written nothing.
        constant *= 2
    return usual * factor * (GROWTH if dimension in followed(row, count) else 1) + constant
