"""The suites that are scripts. Each script's docstring says what it tests. Write new tests as plain pytest files instead."""

from dataclasses import dataclass, field


@dataclass(frozen=True)
class Suite:
    name: str
    command: str
    """The script's path below tests/, and its arguments."""
    limit_s: int
    unsupported: dict[str, str] = field(default_factory=dict)
    """The values of --broker that the suite cannot run with, and why."""
    long: bool = False
    """Whether the suite runs only with --long, or if it is named."""
    manual: bool = False
    """Whether the suite runs only with --manual, or if it is named."""
    reason: str = ""
    """Why the suite is long or manual, or why CI does not need what `brief` leaves out."""
    repeats: bool = False
    """Whether --long runs the suite a second time, on three brokers."""
    brief: str = ""
    """More arguments, which shorten the suite without --long."""
    installs: str = ""
    """The option of tests/install.sh for a tool that CI lacks."""
    prints_checks: bool = True
    """Whether the script prints the lines of checks.py. Otherwise only its exit code counts."""

    @property
    def script(self) -> str:
        return self.command.split()[0]


FEW_REPLICAS = "cluster with fewer than three replicas"
OURS = dict.fromkeys(("kafka", "kafka-tiered"), "it depends on Strandline's own settings, metrics, files or stores")
OWN_BROKERS = OURS | {"cluster": "it chooses its brokers itself"}
COLD_TIER = {"kafka": "it needs a cold tier: use --broker kafka-tiered"}
NOTHING_COLD = {"kafka-tiered": "it does not use the cold tier: use --broker kafka"}
ALL_LOGS = {FEW_REPLICAS: "it reads all partitions from the disk of one broker"}

SUITES = [
    Suite("kcat", "clients/suite.py kcat", 400, repeats=True, long=True),
    Suite("confluent-kafka", "clients/suite.py confluent-kafka", 400, repeats=True),
    Suite("kafka-python", "clients/suite.py kafka-python", 400, long=True),
    Suite("aiokafka", "clients/suite.py aiokafka", 400, long=True),
    Suite("java", "clients/suite.py java", 400, repeats=True, long=True),
    Suite("franz-go", "clients/suite.py franz-go", 400),
    Suite("kafkajs", "clients/suite.py kafkajs", 400, long=True),
    Suite("cross", "clients/cross.py", 300, long=True, reason="costly; CI has the codecs of two clients"),
    Suite("java-admin", "clients/java/suite.py AdminSuite", 240, repeats=True),
    Suite("java-groups", "clients/java/suite.py GroupSuite", 240, repeats=True),
    Suite("java-transactions", "clients/java/suite.py TransactionSuite", 240, repeats=True),
    Suite("transactions", "stories/transactions.py", 240, repeats=True),
    Suite("transactions-tiers", "stories/transactions_tiers.py", 450, COLD_TIER, long=True),
    Suite("transactions-tools", "stories/transactions_tools.py", 240, ALL_LOGS, long=True),
    Suite(
        "cluster-transactions",
        "stories/cluster_transactions.py",
        400,
        OWN_BROKERS,
        long=True,
        reason="costly; CI has test_life.py",
    ),
    Suite("streams", "stories/streams.py", 600, NOTHING_COLD, long=True),
    Suite("kafka-tools", "clients/kafka_tools/suite.py", 600, long=True),
    Suite("dump-log", "stories/dump_log.py", 240, ALL_LOGS, long=True),
    Suite("compaction", "stories/compaction.py", 400, NOTHING_COLD | ALL_LOGS),
    Suite("connect", "stories/connect.py", 500, NOTHING_COLD, long=True, installs="--connect"),
    Suite("flights-minio", "stories/flights.py --store minio", 400, OWN_BROKERS),
    Suite(
        "flights-gcs", "stories/flights.py --store gcs", 400, OWN_BROKERS, long=True, reason="costly; CI has test_send_ahead.py"
    ),
    Suite(
        "flights-azure",
        "stories/flights.py --store azure",
        400,
        OWN_BROKERS,
        long=True,
        reason="costly; CI has test_send_ahead.py",
    ),
    Suite("flights-file", "stories/flights.py --store file", 400, COLD_TIER, repeats=True, long=True),
    Suite("flights-s3", "stories/flights.py --store s3", 400, OURS, long=True),
    Suite("cluster-faults", "stories/cluster_faults.py", 300, OWN_BROKERS),
    Suite("cluster-roles", "stories/cluster_roles.py", 300, OWN_BROKERS, long=True, reason="costly; CI has cluster-faults"),
    Suite("failover", "stories/failover.py", 400, OWN_BROKERS, brief="--kills 2 --stops 1"),
    Suite("replicas", "stories/replicas.py", 240, OWN_BROKERS, long=True),
    Suite("replica-repairs", "stories/replica_repairs.py", 300, OWN_BROKERS),
    Suite(
        "reassignment", "stories/reassignment.py", 240, OWN_BROKERS, long=True, reason="costly; CI has test_operator_commands.py"
    ),
    Suite("balance", "stories/balance.py", 500, OWN_BROKERS),
    Suite("operations", "stories/operations.py", 500, OWN_BROKERS),
    Suite("rack-reads", "stories/rack_reads.py", 240, OWN_BROKERS),
    Suite("health", "stories/health.py", 400, OWN_BROKERS),
    Suite("monitoring", "stories/monitoring.py", 400, OWN_BROKERS),
    Suite(
        "fault-histories",
        "stories/fault_histories.py --seed 139",
        900,
        OWN_BROKERS,
        long=True,
        reason="rare: overlapping faults",
    ),
    Suite("cluster-flights-seaweedfs", "stories/cluster_flights.py --mib 480 --kills 5", 900, OWN_BROKERS, long=True),
    Suite("cluster-flights-faulty", "stories/cluster_flights.py --faulty --small", 900, OWN_BROKERS, long=True),
    Suite("cluster-flights-moto", "stories/cluster_flights.py --store moto --small", 500, OWN_BROKERS, long=True),
    Suite("sweep", "stories/sweep.py", 500, OWN_BROKERS, long=True, reason="costly; CI has test_slow_sweeps.py"),
    Suite("rebuild-file", "stories/rebuild.py --store file --rounds 3", 600, OWN_BROKERS, long=True),
    Suite("rebuild-s3", "stories/rebuild.py --store s3 --rounds 2", 600, OWN_BROKERS, long=True),
    Suite("rebuild-cuts", "stories/rebuild.py --cuts 10", 600, OWN_BROKERS, long=True),
    Suite("rebuild-edges", "stories/rebuild_edges.py", 600, OWN_BROKERS, long=True, reason="costly; CI has test_lost_disks.py"),
    Suite("cold-reads", "stories/cold_reads.py", 300, OWN_BROKERS),
    Suite("savings", "stories/savings.py", 500, OWN_BROKERS, long=True),
    Suite("tables", "stories/tables.py", 500, OWN_BROKERS),
    Suite("tables-flights", "stories/tables_flights.py --days 7", 500, OWN_BROKERS, long=True),
    Suite("tables-catalog-faults", "stories/tables_iceberg.py --faults", 500, OWN_BROKERS),
    Suite("tables-iceberg", "stories/tables_iceberg.py", 500, OWN_BROKERS),
    Suite(
        "store-outage",
        "stories/store_outage.py",
        900,
        OWN_BROKERS,
        long=True,
        reason="costly; CI has test_unhealthy_brokers.py and test_store_hiccups.py",
    ),
    Suite("bad-input-bucket", "stories/bad_input_bucket.py", 500, OWN_BROKERS, long=True, reason="costly; CI has test_damage.py"),
    Suite("install", "stories/install.py", 600, OWN_BROKERS),
    Suite("kill-loop", "stories/kill_loop.py --kills 10", 400, repeats=True, long=True),
    Suite("rebalance", "stories/rebalance.py", 240, long=True),
    Suite("consumer-groups", "stories/consumer_groups.py", 600, OWN_BROKERS, long=True, installs="--sarama"),
    Suite("compare-admin", "stories/compare_admin.py", 240, OWN_BROKERS, long=True, reason="costly; CI has java-admin"),
    Suite("everyday", "stories/everyday.py", 300, repeats=True),
    Suite("tls", "stories/tls.py", 240, OWN_BROKERS),
    Suite("sasl", "stories/sasl.py", 240, OWN_BROKERS),
    Suite("acls", "stories/acls.py", 240, OWN_BROKERS),
    Suite("quotas", "stories/quotas.py", 240, OWN_BROKERS),
    Suite("log-moves", "stories/log_moves.py", 240, OWN_BROKERS),
    Suite("security-changes", "stories/security_changes.py", 240, OWN_BROKERS),
    Suite("secrets", "stories/hidden_secrets.py", 240, OWN_BROKERS),
    Suite("bad-input-frames", "stories/bad_input_frames.py", 240, repeats=True),
    Suite(
        "bad-input-groups",
        "stories/bad_input_groups.py",
        240,
        OWN_BROKERS,
        long=True,
        reason="costly; CI has the coordinator's rules",
    ),
    Suite(
        "bad-input-batches",
        "stories/bad_input_batches.py",
        240,
        repeats=True,
        long=True,
        reason="costly; CI has the tests of `records`",
    ),
    Suite(
        "bad-input-disk",
        "stories/bad_input_disk.py",
        500,
        OURS,
        repeats=True,
        long=True,
        reason="costly; CI has test_small_disks.py",
    ),
    Suite("bad-input-start", "stories/bad_input_start.py", 400, OURS, repeats=True),
    Suite("tier-edges", "stories/tier_edges.py", 300, OURS),
    Suite("corruption", "stories/corruption.py", 400, OURS, long=True, reason="costly; CI has test_damage.py"),
    Suite(
        "compare-security",
        "stories/compare_security.py",
        600,
        OWN_BROKERS,
        long=True,
        prints_checks=False,
        reason="repeats acls, sasl and quotas beside Kafka",
    ),
    Suite(
        "acl-instructions",
        "stories/measure_acls.py",
        3600,
        OWN_BROKERS,
        manual=True,
        prints_checks=False,
        reason="measures four brokers under Valgrind",
    ),
    Suite(
        "helm-upgrades", "stories/helm_upgrades.py", 7200, OWN_BROKERS, manual=True, reason="needs tests/install.sh --kubernetes"
    ),
    Suite("large-partition", "stories/large_partition.py", 3600, OWN_BROKERS, manual=True, reason="needs 40 GB of disk"),
    Suite(
        "foreign-suites",
        "foreign/compare.py",
        21_600,
        OWN_BROKERS,
        manual=True,
        prints_checks=False,
        reason="needs an idle machine for an hour or more",
    ),
    Suite("simulators", "simulators.py", 14_400, OWN_BROKERS, manual=True, reason="needs 100 minutes of CPU"),
]

# The other Python files and packages in tests/stories and tests/clients. Add only the adapter of a new client.
NOT_TESTS = (
    # Modules of the suites. tests/system/test_life.py runs the life test.
    "clients/clients.py",
    "clients/kcat/kcat_client.py",
    *(f"clients/python/{name}.py" for name in ("adapter", "aiokafka_client", "confluent_client", "kafka_python_client")),
    "clients/python/aiokafka_replay.py",
    "stories/histories/",
    "stories/installing/",
    "stories/life/",
    "stories/zoned.py",
    # Programs that print figures or draw a picture.
    "stories/console_screenshot.py",
    *(f"stories/measure_{name}.py" for name in ("console", "groups", "hand_over", "import", "outage", "partitions", "rebuild")),
    *(f"stories/measure_{name}.py" for name in ("table_commits", "table_formats", "tables", "verify", "zones")),
)
