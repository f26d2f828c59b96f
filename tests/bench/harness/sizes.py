"""Data volumes for the benchmarks. FULL makes startup effects negligible, and SMOKE only checks that everything works."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Sizes:
    """Byte counts refer to record values."""

    warm: int = 1_000_000_000      # produced and read before measuring: a cold JVM needs three times the CPU
    hot: int = 1_000_000_000       # produced or read in one measurement
    small: int = 400_000_000       # like `hot`, for 100-byte records
    tail: int = 500_000_000        # produced while consumers read at the log end
    tail_rate: int = 100_000_000   # per second
    cold: int = 1_200_000_000      # tiered, then replayed
    cold_segment: int = 16 << 20
    restart: int = 10_000_000_000  # total log size in the restart scenario
    floor: int = 1_000_000_000
    starts: int = 5
    idle_s: float = 3.0
    latency_s: int = 15            # measured time; the warm-up before it lasts a third as long
    latency_rate: int = 10_000_000
    mixed_rate: int = 200_000_000  # background bytes per second, about half of Kafka's limit on two cores
    equal_rate: int = 50_000_000   # like `mixed_rate`, but so low that Kafka carries it on two slow cores too
    partitions_scale: int = 1      # divides large numbers of partitions and connections
    day_s: int = 30                # Strandline's measured time on the ordinary day: one interval between cuts
    day_settle_s: float = 5        # before each such window
    is_smoke: bool = False         # if true, the measurements are too short to check their load


FULL = Sizes()
SMOKE = Sizes(warm=8_000_000, hot=32_000_000, small=8_000_000, tail=16_000_000, tail_rate=32_000_000, cold=64_000_000, cold_segment=1 << 20, restart=64_000_000, floor=64_000_000,
              starts=1, idle_s=0.5, latency_s=2, latency_rate=1_000_000, mixed_rate=16_000_000, equal_rate=16_000_000, partitions_scale=50,
              day_s=2, day_settle_s=0.5, is_smoke=True)
