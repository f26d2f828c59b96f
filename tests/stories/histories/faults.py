"""Defines the faults, and generates a history (a schedule of faults) from a seed.

A fault is a generator: it breaks something, yields, and repairs it. Its arguments are the `World`, a node id and a random number generator.
"""

import collections
import contextlib
import random
import signal
import threading
import time

import wire

NODES, VOTERS = (1, 2, 3, 4), (1, 2, 3)
SESSION_S = 2
KINDS = {}

Fault = collections.namedtuple("Fault", "start end kind node seed")


def fault(function):
    KINDS[function.__name__] = contextlib.contextmanager(function)
    return function


@contextlib.contextmanager
def together(managers):
    with contextlib.ExitStack() as stack:
        for each in managers:
            stack.enter_context(each)
        yield


@contextlib.contextmanager
def repeated(step, interval):
    """Calls step(done) repeatedly in a thread until the block ends."""
    done = threading.Event()

    def work():
        while not done.wait(interval):
            step(done)

    thread = threading.Thread(target=work, daemon=True)
    thread.start()
    yield
    done.set()
    thread.join()


@contextlib.contextmanager
def firewall(world, node, rule):
    world.hosts.run(node, "iptables", "-w", "-A", *rule.split())
    yield
    world.hosts.run(node, "iptables", "-w", "-D", *rule.split())


def others(world, node, count=len(NODES) - 1, chance=random):
    return ",".join(world.hosts.address(other) for other in chance.sample([other for other in NODES if other != node], count))


@fault
def kill(world, node, _):
    with world.machines[node].off():
        yield


@fault
def kill_two_voters(world, _, chance):
    with together(world.machines[node].off() for node in chance.sample(VOTERS, 2)):
        yield


@fault
def restart_all(world, _, __):
    with together(machine.off() for machine in world.machines.values()):
        pass
    yield


@fault
def freeze(world, node, _):
    world.machines[node].signal(signal.SIGSTOP)
    yield
    world.machines[node].signal(signal.SIGCONT)


@fault
def cut_both_ways(world, node, _):
    with firewall(world, node, "INPUT -i eth0 -j DROP"), firewall(world, node, "OUTPUT -o eth0 -j DROP"):
        yield


@fault
def cut_one_way(world, node, chance):
    """Drops incoming packets from some nodes, on all connections or only on those opened in one direction. Clients are unaffected."""
    ports = "1024:32767"
    which = chance.choice(("", f"-p tcp --dport {ports}", f"-p tcp --sport {ports}"))
    with firewall(world, node, f"INPUT -s {others(world, node, chance.randint(1, 3), chance)} {which} -j DROP"):
        yield


@fault
def cut_off_controller(world, node, _):
    """Isolates the controller from the other nodes. Clients can still reach it."""
    node = world.controller() or node
    with firewall(world, node, f"INPUT -s {others(world, node)} -j DROP"), firewall(world, node, f"OUTPUT -d {others(world, node)} -j DROP"):
        yield


@fault
def loss_and_delay(world, node, chance):
    """Drops packets at random, and delays others with a rate limit and a long queue."""
    queue = ("tc", "qdisc", "replace", "dev", "eth0", "root")
    world.hosts.run(node, *queue, "tbf", "rate", f"{chance.randint(100, 600)}kbit", "burst", "3000", "latency", "500ms")
    with firewall(world, node, f"INPUT -m statistic --mode random --probability {chance.choice((0.0625, 0.25))} -j DROP"):
        yield
    world.hosts.run(node, *queue, "pfifo")


@fault
def bucket_unreachable(world, node, chance):
    rule = f"OUTPUT -p tcp -d {world.store.host} --dport {world.store.port} -j {chance.choice(('DROP', 'REJECT --reject-with tcp-reset'))}"
    with together(firewall(world, each, rule) for each in chance.choice((NODES, [node]))):
        yield


@fault
def full_disk(world, node, _):
    machine = world.machines[node]
    machine.may_end = True
    with repeated(lambda _: machine.disk.fill(), 0.2):
        yield
    machine.disk.free()


@fault
def slow_disk(world, node, chance):
    """Stalls the disk again and again. Some stalls count as a hang."""
    longest_s = chance.choice((1.5, 6))
    with repeated(lambda done: world.machines[node].disk.stall(lambda: done.wait(chance.uniform(0.2, longest_s))), 0.05):
        yield


@fault
def io_error(world, node, _):
    """The file system fails under the running broker. The repair reboots the machine."""
    machine = world.machines[node]
    machine.may_end = True
    machine.disk.fail()
    yield
    with machine.off():
        machine.reboot()


@fault
def emptied_disk(world, node, _):
    with world.machines[node].off():
        world.machines[node].reboot(empty=True)
        yield


def cut_power(world, nodes):
    machines = [world.machines[node] for node in nodes]
    with contextlib.ExitStack() as stack:
        # Drop outgoing packets during the kill, because a machine that loses power cannot close its connections.
        with together(firewall(world, node, "OUTPUT -o eth0 -j DROP") for node in nodes):
            stack.enter_context(together(machine.off() for machine in machines))
            for machine in machines:
                machine.disk.fail()
                machine.reboot()
            if nodes == NODES:
                world.all_lost_power_at = time.monotonic()
            yield


@fault
def power_cut(world, node, _):
    yield from cut_power(world, [node])


@fault
def power_cut_of_all(world, _, __):
    yield from cut_power(world, NODES)


@fault
def clock_jump(world, node, chance):
    world.machines[node].shift_clock(chance.choice((-1, 1)) * chance.choice((5, 120, 3000)))
    yield
    world.machines[node].shift_clock(0)


@fault
def reassign(world, node, chance):
    """Starts, replaces and cancels reassignments of random partitions, including those of internal topics."""
    def step(_):
        topic, partition = chance.choice(world.partitions)
        for target in chance.choice(([3], [3], [2], [4], [3, 3], [3, None])):
            with contextlib.suppress(OSError, wire.Closed):
                replicas = target and chance.sample(NODES, target)
                world.counts["reassignments"] += wire.reassign(world.machines[node].node.bootstrap, topic, partition, replicas, timeout=1) == 0

    with repeated(step, 0.15):
        yield


# These faults can destroy a replica's data. With min.insync.replicas=2 a cluster may lose only one replica safely, so a history applies
# them all to the same node.
DESTROY_A_COPY = ("io_error", "emptied_disk", "power_cut")


def draw(seed):
    """Generates three rounds of one to three overlapping faults. Each fault lasts longer than the broker session timeout."""
    chance = random.Random(seed)
    fragile, history, start = chance.choice(NODES), [], 0
    for _ in range(3):
        for kind in chance.sample([*KINDS, "reassign", "reassign"], chance.randint(1, 3)):
            begin = start + chance.uniform(0, 2)
            node = fragile if kind in DESTROY_A_COPY else chance.choice(NODES)
            history.append(Fault(round(begin, 1), round(begin + SESSION_S + chance.uniform(0.5, 3), 1), kind, node, chance.randrange(1000)))
        start = max(each.end for each in history) + chance.uniform(0, 2)
    return sorted(history)
