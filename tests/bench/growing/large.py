"""The absolute goal: one broker with many quiet partitions and a year of history is rebuilt and runs within its memory."""

from growing.meter import Count
from growing.report import shown
from growing.site import MEMORY_BYTES, Site
from growing.sizes import Size


def check(size: Size) -> bool:
    """Prints the peak memory of the rebuild and of the broker. Returns whether both meet the goal."""
    site = Site(1, size)
    with site.with_history(stored=1):
        peaks = {"rebuild": site.rebuild_first_node()[Count.MEMORY_BYTES]}
        site.launch()
        site.upload_one_record_each()
        site.await_quiet()
        peaks["broker: start, and upload of one record per partition"] = site.nodes[1].memory()[1]
    print(f"One broker has {size}, and `strandline.memory.bytes={MEMORY_BYTES}`.\n")
    print("| process | peak resident memory | goal |\n|---|---:|---|")
    for name, peak in peaks.items():
        goal = f"below {MEMORY_BYTES >> 30} GiB: {'met' if peak < MEMORY_BYTES else '**missed**'}"
        print(f"| {name} | {shown(Count.MEMORY_BYTES, peak)} | {goal} |")
    return max(peaks.values()) < MEMORY_BYTES
