"""The console in Chromium. `browser.Tab` also fails a test on a script error, an axe finding or a request to another host."""

import datetime
import json
import re

import pytest
from confluent_kafka import OFFSET_INVALID, Producer, TopicPartition
from playwright.sync_api import expect

import access
import wire
from broker import free_ports
from browser import chromium, open_tab
from cluster import EXPECTED_AFTER_FAULTS, Cluster
from console_data import Samples, order, order_ms
from operated import eventually
from s3_server import S3Server
from share_queue import Queue
from share_session import Ack
from strandline import Strandline

# One worker runs the file, so that Chromium and the shared cluster start once.
pytestmark = pytest.mark.xdist_group("chromium")

MARKUP = "<img src=x onerror=alert(1)>"
KEY, VALUE, TIER = 4, 5, 7


@pytest.fixture(scope="module")
def browser():
    with chromium() as running:
        yield running


@pytest.fixture(scope="module")
def shared():
    """Three brokers. The tests only read `orders` and `billing`, and change topics and groups of their own."""
    with Cluster(env=S3Server.environment()) as nodes:
        load(nodes)
        yield nodes
        assert nodes.complaints() == []


@pytest.fixture
def data(shared):
    return Samples(shared.bootstrap)


@pytest.fixture
def tab(browser, shared):
    with open_tab(browser, shared.brokers[2].http) as opened:
        yield opened


def load(nodes):
    data = Samples(nodes.bootstrap)
    data.orders("orders")
    data.commit("billing", "orders", [94, 95, 100])
    return data


def utc(ms):
    return f"{datetime.datetime.fromtimestamp(ms / 1000, datetime.UTC):%Y-%m-%d %H:%M:%S}"


def keys(numbers):
    return [f"order-{each:03}" for each in numbers]


def search(tab, **fields):
    for label, text in fields.items():
        tab.field(label).fill(text)
    tab.button("Search").click()


def fill(tab, button, fields):
    tab.button(button).click()
    for label, text in fields.items():
        tab.field(label).fill(text)


def confirm(tab, button):
    tab.button(button).click()
    expect(tab.dialog).to_have_count(0)


def delete_group(tab, picture):
    # A poll can meet the deletion.
    tab.expected_failures += ["status of 404"]
    tab.button("Delete group").click()
    expect(tab.dialog).to_contain_text("This cannot be undone")
    expect(tab.button("Delete")).to_be_disabled()
    tab.audit(picture)
    tab.field("I accept the loss of the offsets").check()
    confirm(tab, "Delete")
    expect(tab.link("billing")).to_be_visible()


def test_health_and_topics_describe_the_cluster(tab):
    tab.go("")
    expect(tab.figure("Brokers up")).to_have_text("3 of 3")
    expect(tab.column("Voters", 3)).to_have_text(["Responding"] * 3)
    expect(tab.rows("Brokers", "free of")).to_have_count(3)
    tab.audit("health")

    tab.link("Topics").click()
    size = re.compile(r"[\d.]+ KiB")
    rate = re.compile(r"B/s$")
    expect(tab.rows("Topics", "orders").locator("td")).to_have_text(
        ["orders", "3", "3", "300", size, size, "365 days", rate, rate, re.compile(r"\$0\.\d+"), "1", "11"]
    )
    tab.field("Internal topics").check()
    tab.button("Partitions").click()
    expect(tab.rows("Topics").first).to_contain_text(re.compile("__consumer_offsets|__share_group_state"))
    tab.audit("topics")
    tab.field("Search topics").fill("ORD")
    expect(tab.column("Topics", 1)).to_have_text(["orders"])
    tab.page.reload()
    expect(tab.field("Search topics")).to_have_value("ORD")

    tab.link("orders").click()
    tab.link("Partitions").click()
    expect(tab.column("Partitions", 5)).to_have_text(["60"] * 3)
    expect(tab.column("Partitions", 7)).to_have_text(["100"] * 3)
    tab.audit("partitions")
    tab.link("Consumers").click()
    expect(tab.rows("Groups").locator("td")).to_have_text(["billing", "Consumer", "Empty", "orders", "0", "11", "5.5 days", "0"])
    tab.audit("consumers")


def test_history_shows_tiers_costs_and_a_replay(tab, data):
    tab.go("history?search=orders")
    track = tab.rows("Time lines").get_by_role("img")
    expect(track).to_have_accessible_name(re.compile(f"^Bucket only: {utc(order_ms(0))[:16]}.*Bucket and disk: .*Disk only: "))
    # Sixty of the hundred days are only in the bucket.
    assert track.locator(".bucket").bounding_box()["width"] / track.bounding_box()["width"] == pytest.approx(0.6, abs=0.02)
    expect(tab.card("Monthly cost")).to_contain_text("this comparison says little")
    expect(tab.page.get_by_text(re.compile("as much|% more|Costs more"))).to_have_count(0)
    with data.consumer("unused", "backfill") as consumer:
        consumer.assign([TopicPartition("orders", 0, 0)])
        assert consumer.poll(60).offset() == 0
    expect(tab.rows("Running replays", "backfill")).to_contain_text("orders")
    expect(track.get_by_title("backfill is at")).to_be_visible()
    expect(tab.column("Readers", 1)).to_have_text(["User:ANONYMOUS"])
    tab.audit("history")
    tab.button("Month").click()
    expect(track.locator(".bucket")).to_have_count(0)

    tab.link("orders").first.click()
    expect(tab.figure("In the bucket from")).to_have_text(utc(order_ms(0))[:10])
    plot = tab.card("Records over time")
    expect(plot).to_contain_text(re.compile(r"Bucket only 0 B.*Disk only [1-9]"))
    plot.locator(".u-over").hover(position={"x": 200, "y": 50})
    expect(plot).to_contain_text(re.compile(r"Bucket only [1-9].*Disk only 0 B"))
    tab.audit("topic-history")

    tab.go("history")
    expect(tab.card("The whole bill")).to_contain_text(re.compile(r"a month.*Records in the bucket.*Provisioned disks\$\d"))
    tab.audit("bill")


def test_messages_are_found_in_both_tiers_and_exported(tab):
    tab.go("topics/orders")
    found = tab.column("Messages", KEY)
    expect(found).to_have_text(keys(range(299, 249, -1)))
    tab.button("Load more").click()
    expect(found).to_have_text(keys(range(299, 199, -1)))
    search(tab, Filter="REFUNDED")
    expect(found).to_have_text(keys([207, 107, 7]))
    expect(tab.column("Messages", TIER)).to_have_text(["Disk", "Bucket", "Bucket"])
    tab.shows("scanned 300 of 300 offsets")
    tab.audit("messages")
    with tab.page.expect_download() as download:
        tab.button("Export").click()
    assert sorted(json.loads(line)["key"] for line in download.value.path().read_text().splitlines()) == keys([7, 107, 207])

    tab.button("Open offset 2 of partition 1").click()
    tab.page.reload()
    expect(tab.dialog).to_contain_text(f"{utc(order_ms(2))}.001 UTC")
    value = tab.card("Value")
    assert value.locator("pre").text_content() == json.dumps(json.loads(order(2, 1)["value"]), indent=2)
    expect(tab.rows("Headers").locator("td")).to_have_text(["via", "web"])
    tab.audit("message")
    value.get_by_role("button", name="Hex").click()
    expect(value).to_contain_text("00000000 7b 22 69 64 22 3a 20 37")
    tab.button("Close").click()

    tab.button("Oldest first").click()
    search(tab, Filter="", From=utc(order_ms(58)).replace(" ", "T"), To="62", Partitions="0")
    expect(found).to_have_text(keys([174, 177, 180, 183]))
    tab.expected_failures += ["status of 400"]
    tab.field("Regular expression").check()
    search(tab, Filter="(")
    expect(tab.page.get_by_role("alert")).to_contain_text("unclosed group")
    tab.button("Export").click()
    expect(tab.page.get_by_role("alert")).to_have_count(2)


def test_a_start_date_shows_the_oldest_records_of_all_partitions_first(tab):
    tab.go("topics/orders")
    found = tab.column("Messages", KEY)
    search(tab, From=utc(order_ms(50)).replace(" ", "T"))
    expect(found).to_have_text(keys(range(150, 200)))
    expect(tab.button("Oldest first")).to_have_attribute("aria-pressed", "true")
    tab.button("Newest first").click()
    tab.page.reload()
    expect(found).to_have_text(keys(range(299, 249, -1)))
    tab.button("Oldest first").click()
    search(tab, From="")
    expect(tab.button("Newest first")).to_have_attribute("aria-pressed", "true")


def exported(tab, button="Export"):
    with tab.page.expect_download() as download:
        tab.button(button).click()
    lines = download.value.path().read_text().splitlines()
    return download.value.suggested_filename, sorted(json.loads(line)["key"] for line in lines)


def test_keys_and_headers_are_exact_and_an_export_uses_what_the_form_shows(tab, data):
    data.run("topics create accounts --partitions 3 --set retention.ms=-1 --set strandline.index=key")
    names = ["471", "8471", "471", "9"]
    traced = [{"key": "trace-id", "value": "t1"}]
    records = [
        {"key": key, "value": f'{{"n":{n}}}', "partition": n % 3, "timestamp": order_ms(0) + n} for n, key in enumerate(names)
    ]
    data.write("accounts", [*records[:2], {**records[2], "headers": traced}, {**records[3], "value": "plain"}])
    found = tab.column("Messages", KEY)
    tab.go("topics/accounts?filter=471&field=key&key_partition=true")
    expect(tab.field("Exact key")).to_have_value("471")
    expect(found).to_have_text(["471", "471"])
    tab.shows("Index of key: 100")
    tab.field("Exact header").fill("trace-id=t1")
    tab.field("Exact header").press("Enter")
    expect(tab.column("Messages", VALUE)).to_have_text(['{"n":2}'])
    tab.audit("exact-key")

    tab.field("Exact header").fill("")
    tab.field("Keys are").select_option("Hex")
    tab.field("Exact key").fill("39\n38 34 37 31")
    assert exported(tab) == ("accounts.jsonl", ["8471", "9"])
    expect(found).to_have_text(["9", "8471"])

    tab.field("Keys are").select_option("Text")
    with tab.page.expect_file_chooser() as chooser:
        tab.button("Keys from a file").click()
    chooser.value.set_files({"name": "keys.txt", "mimeType": "text/plain", "buffer": "471\r\n9".encode("utf-16")})
    expect(tab.button("Keys from keys.txt")).to_be_visible()
    search(tab, **{"Exact key": ""})
    expect(found).to_have_text(["9", "471", "471"])
    assert exported(tab) == ("accounts.jsonl", ["471", "471", "9"])

    search(tab, **{"JSON field": "n > 0"})
    expect(found).to_have_text(["471"])
    tab.shows("This search is incomplete: 1 record could not be decoded.")
    tab.audit("undecodable")
    tab.button("Export").click()
    expect(tab.dialog).to_contain_text(re.compile("is not JSON.*1 record could not be decoded"))
    assert exported(tab, "Export anyway") == ("accounts.incomplete.jsonl", ["471"])

    tab.button("Keys from keys.txt").click()
    tab.field("Look in").select_option("Key")
    search(tab, Filter="471")
    expect(found).to_have_text(["471", "8471"])


@pytest.mark.long(reason="costly; CI has the ordinary use of these screens")
def test_a_long_result_keeps_its_start_and_a_date_includes_its_day(tab, data):
    data.run("topics create days --partitions 1 --set retention.ms=-1")
    february_ms = 1_706_745_600_000
    data.write("days", [{"value": f"{n}", "timestamp": february_ms + n - 520} for n in range(530)])
    tab.go("topics/days?order=oldest")
    count = tab.page.locator(".messages header strong")
    search(tab, To="2024-01-31")
    tab.shows("To includes that whole day")
    for found in range(50, 520, 50):
        expect(count).to_have_text(f"{found} messages so far")
        tab.button("Load more").click()
    expect(count).to_have_text("520 messages")
    expect(tab.column("Messages", VALUE).last).to_have_text("519")
    tab.button("Previous").click()
    expect(tab.column("Messages", VALUE).first).to_have_text("0")

    tab.page.context.grant_permissions(["clipboard-read", "clipboard-write"])
    tab.button("Open offset 7 of partition 0").click()
    tab.button("Copy link").click()
    expect(tab.button("Copied")).to_be_visible()
    link = tab.page.evaluate("navigator.clipboard.readText()")
    assert link == f"{tab.origin}#/topics/days/messages?message=0-7"
    tab.go("topics")
    tab.page.goto(link)
    expect(tab.card("Value").locator("pre")).to_have_text("7")


def test_traffic_is_shown_for_the_cluster_a_broker_and_a_topic(tab, data, shared):
    data.run("topics create visits --partitions 1")
    leader = shared.leader("visits")
    flowing = re.compile(r"^[1-9]|^0\.")

    def expect_traffic():
        def is_shown():
            data.write("visits", [{"value": f"visit {each}"} for each in range(200)])
            data.values("visits")
            return all(flowing.match(tab.figure(each).inner_text()) for each in ("Bytes in", "Records in", "Records out"))

        eventually(is_shown, "the rates")

    tab.go("traffic")
    expect_traffic()

    def route_of_topic():
        data.write("visits", [{"value": f"visit {each}"} for each in range(200)])
        expect(tab.rows("Busiest topics", "visits")).to_contain_text("B/s", timeout=5000)
        return tab.link("visits").get_attribute("href", timeout=5000).removeprefix("#/")

    route = eventually(route_of_topic, "the topic's link")
    expect(tab.card("Bytes per second")).to_contain_text(re.compile("In .*B/s.*Out .*B/s"))
    tab.audit("traffic")
    # A topic leaves the list when its traffic ends, which a slow audit outlasts.
    tab.go(route)
    tab.button(f"Broker {leader}").click()
    tab.button("Hour").click()
    tab.page.reload()
    expect(tab.page.get_by_role("heading", name=f"Broker {leader}")).to_be_visible()
    expect_traffic()
    tab.audit("topic-traffic")
    tab.button(f"Broker {leader % 3 + 1}").click()
    expect(tab.figure("Bytes in")).to_have_text("0 B/s")


def test_a_client_is_found_and_disconnected(tab, shared):
    with wire.Connection(shared.bootstrap, timeout=60) as connection:

        def shows_error():
            wire.fetch_many(connection, [("absent", 0, 0)], MARKUP)
            return "UNKNOWN_TOPIC_OR_PARTITION" in tab.rows("Clients", MARKUP).inner_text(timeout=5000)

        tab.go("clients")
        eventually(shows_error, "the client's error")
        tab.audit("clients")
        tab.rows("Clients", MARKUP).get_by_role("button", name="Disconnect").click()
        tab.shows("This closes 1 connection")
        tab.audit("disconnect")
        tab.page.get_by_role("dialog").get_by_role("button", name="Disconnect").click()
        assert connection.closed()
    with wire.Connection(shared.bootstrap) as connection:
        wire.fetch_many(connection, [("absent", 0, 0)], MARKUP)
    tab.link(MARKUP).click()
    expect(tab.rows("Clients", "absent")).to_contain_text("UNKNOWN_TOPIC_OR_PARTITION")


def test_a_new_topic_is_tailed_and_grows(tab, data):
    tab.go("topics")
    tab.button("Create topic").click()
    tab.expected_failures += ["status of 409"]
    tab.button("Add a setting").click()
    fields = {"Name": "orders", "Partitions": "1", "Retention": "90d", "Setting 1": "max.message.bytes", "Value 1": "2MiB"}
    for label, text in fields.items():
        tab.field(label).fill(text)
    tab.button("Create").click()
    expect(tab.dialog.get_by_role("alert")).to_contain_text("exists")
    tab.audit("create-topic")
    tab.field("Name").fill("clicks")
    tab.button("Create").click()
    expect(tab.figure("Retention")).to_have_text("90 days")
    tab.shows("strandline produce clicks")
    tab.audit("empty-topic")

    tab.button("Live tail").click()
    tab.shows("Waiting for new messages")
    for start in range(0, 240, 40):
        data.write("clicks", [{"value": f"click {each}"} for each in range(start, start + 40)])
        expect(tab.column("Messages", VALUE).first).to_have_text(f"click {start + 39}")
    expect(tab.rows("Messages")).to_have_count(200)
    with tab.page.expect_event("requestfailed", lambda request: "/tail" in request.url):
        tab.button("Pause").click()
    data.write("clicks", [{"value": "in the pause"}])
    tab.button("Resume").click()
    expect(tab.rows("Messages").first).to_contain_text("in the pause")
    expect(tab.rows("Messages").nth(1)).to_contain_text("click 239")
    tab.shows("241 messages")
    tab.button("Pause").click()
    tab.button("Start again").click()
    tab.shows("Waiting for new messages")
    tab.audit("tail")

    tab.link("Settings").click()
    expect(tab.rows("Settings", "This topic").locator("td:nth-child(2)")).to_have_text(["2MiB", "90d"])
    tab.button("Edit max.message.bytes").click()
    tab.field("Return to the default").check()
    tab.button("Save").click()
    expect(tab.rows("Settings", "This topic")).to_have_count(1)
    tab.link("Partitions").click()
    tab.button("Add partitions").click()
    tab.audit("add-partitions")
    tab.button("Add").click()
    expect(tab.column("Partitions", 7)).to_have_text(["241", "0"])


def test_a_lower_retention_and_a_deletion_are_previewed_and_undone(tab, data):
    data.orders("payments")
    data.run("topics upload payments")
    tab.go("topics/payments/settings?search=retention")
    expect(tab.rows("Settings", "365d")).to_contain_text("This topic")
    tab.audit("settings")
    tab.button("Edit retention.ms").click()
    tab.field("Value").fill("40d")
    tab.button("Save").click()
    expect(tab.dialog).to_contain_text("This removes 180 of 300 records")
    expect(tab.button("Apply")).to_be_disabled()
    tab.audit("lower-retention")
    assert len(data.values("payments")) == 300
    tab.field("I accept the removal of records").check()
    tab.button("Apply").click()
    expect(tab.figure("Records")).to_have_text("120")

    tab.link("Undo").click()
    expect(tab.rows("Changes", "payments")).to_contain_text("Retention lowered180")
    tab.audit("undo")
    tab.button("Restore payments").click()
    tab.button("Restore").click()
    expect(tab.figure("Records")).to_have_text("300")
    expect(tab.figure("Retention")).to_have_text("365 days")

    # A poll can meet the deletion.
    tab.expected_failures += ["status of 404"]
    tab.button("Delete topic").click()
    tab.dialog.get_by_role("textbox").fill("payment")
    expect(tab.button("Delete")).to_be_disabled()
    expect(tab.dialog).to_contain_text("every acknowledged record and the offsets of its groups")
    tab.audit("delete-topic")
    tab.dialog.get_by_role("textbox").fill("payments")
    tab.button("Delete").click()
    expect(tab.link("orders")).to_be_visible()
    expect(tab.link("payments")).to_have_count(0)
    tab.link("Undo").click()
    tab.rows("Changes", "Deleted").get_by_role("button").click()
    tab.field("Name").fill("payments-2")
    tab.audit("restore")
    tab.button("Restore").click()
    expect(tab.figure("Records")).to_have_text("300")
    tab.shows("Every acknowledged record has returned")
    tab.audit("restored")
    assert len(data.values("payments-2")) == 300


def test_a_group_replays_and_is_deleted_after_its_consumers_stop(tab, data):
    data.orders("shipments")
    data.commit("dispatch", "shipments", [94, 95, 100])
    with data.consumer("dispatch") as consumer:
        consumer.subscribe(["shipments"])
        eventually(lambda: consumer.poll(1), "the consumer to join")
        tab.go("groups")
        expect(tab.rows("Groups", "dispatch")).to_contain_text("Stable")
        tab.audit("groups")
        tab.link("dispatch").click()
        expect(tab.column("Offsets", 5)).to_have_text(["6", "5", "0"])
        expect(tab.column("Members", 1)).to_have_text(["worker"])
        expect(tab.card("Lag in time")).to_contain_text("5.5 days")
        tab.audit("group")
        tab.button("Delete group").click()
        tab.field("I accept the loss of the offsets").check()
        expect(tab.dialog).to_contain_text("1 active member")
        expect(tab.button("Delete")).to_be_disabled()
        tab.button("Cancel").click()
        tab.button("Replay from…").click()
        tab.field("Replay from").fill(utc(order_ms(50)).replace(" ", "T"))
        tab.button("Preview").click()
        expect(tab.dialog).to_contain_text("1 active member")
    expect(tab.figure("Members")).to_have_text("0")
    tab.field("Partitions").fill("0, 2")
    tab.button("Preview").click()
    expect(tab.column("New offsets", 5)).to_have_text(["Repeats 44", "Repeats 50"])
    expect(tab.figure("From the bucket")).to_have_text("20")
    tab.audit("replay")
    assert data.committed("dispatch", "shipments") == [94, 95, 100]
    expect(tab.button("Move offsets")).to_be_disabled()
    tab.field("Replace the committed offsets").check()
    tab.button("Move offsets").click()
    expect(tab.figure("Lag in records")).to_have_text("105")
    assert data.committed("dispatch", "shipments") == [50, 95, 50]

    delete_group(tab, "delete-group")
    expect(tab.rows("Groups", "dispatch")).to_have_count(0)
    assert data.committed("dispatch", "shipments") == [OFFSET_INVALID] * 3


def test_a_share_group_shows_its_unfinished_records_and_replays(tab, shared):
    queue = Queue(shared, "jobs").create().subscribe()
    queue.write(10)
    session = queue.session()
    session.take(10)
    assert session.close(Ack(0, 3), Ack(7, 8)) == 0
    queue.disconnect()
    tab.go("topics/jobs/consumers")
    expect(tab.column("Groups", 6)).to_have_text(["4"])
    tab.rows("Groups", "Share").get_by_role("link").first.click()
    expect(tab.card("Offsets")).to_contain_text("Start offset")
    expect(tab.figure("Lag in records")).to_have_text("4")
    tab.button("Replay from…").click()
    tab.button("Preview").click()
    expect(tab.dialog).to_contain_text("forgets its acknowledgements")
    tab.audit("share-replay")
    tab.field("Replace the start offsets").check()
    tab.button("Move offsets").click()
    expect(tab.figure("Lag in records")).to_have_text("10")
    tab.audit("share-group")
    delete_group(tab, "delete-share-group")
    expect(tab.rows("Groups", "Share")).to_have_count(0)


def test_hostile_names_and_records_stay_text(tab, data):
    data.run(f"topics create odd --partitions 1 --set retention.ms=-1 --set message.timestamp.after.max.ms={2**63 - 1}")
    exact = '{"n":12345678901234567890123,"n":1.0e400,"s":"\\u0041\\"{,"}'
    records = [
        {"key": MARKUP, "value": "a\x1b[2J\u202eb", "headers": [{"key": MARKUP, "value": None}]},
        {"key": "", "value": None},
        {"value": {"base64": "/wA="}},
        {"value": exact, "timestamp": 9 * 10**18},
        {"value": "\x01x" * 400_000},
    ]
    data.write("odd", records)
    tab.go("topics/odd/messages?order=oldest")
    expect(tab.column("Messages", KEY)).to_have_text([MARKUP, "empty", "null", "null", "null"])
    expect(tab.column("Messages", VALUE)).to_have_text([r"a\u{1b}[2J\u{202e}b", "null", "binary ff 00", exact, re.compile("…$")])
    expect(tab.column("Messages", 1).nth(3)).to_have_text("9.000e+18 ms")
    tab.audit("hostile")
    for offset, text in (
        (0, f"{MARKUP}null"),
        (3, '"n": 12345678901234567890123, "n": 1.0e400, "s": "\\u0041\\"{,"'),
        (4, "1 of 49"),
    ):
        tab.button(f"Open offset {offset} of partition 0").click()
        expect(tab.dialog).to_contain_text(text)
        assert tab.dialog.locator("*").count() < 200
        with tab.page.expect_download() as download:
            tab.card("Value").get_by_role("button", name="Save").click()
        assert download.value.path().read_text() == records[offset]["value"]
        tab.button("Close").click()
    tab.go("topics/odd/history")
    expect(tab.card("Monthly cost")).to_be_visible()
    tab.go("history")
    expect(tab.rows("Time lines", "odd").get_by_role("img")).to_be_visible()

    names = ("..", f"a/b#?&page=9+%2F{MARKUP}\u202e")
    for name in names:
        data.commit(name, "odd", [1])
    for shown in (name.replace("\u202e", r"\u{202e}") for name in names):
        tab.go("groups")
        tab.link(shown).click()
        expect(tab.page.locator("h1")).to_have_text(shown)
        expect(tab.figure("Lag in records")).to_have_text("4")
        expect(tab.page.locator("main img")).to_have_count(0)
    delete_group(tab, "delete-hostile-group")
    expect(tab.rows("Groups", "a/b")).to_have_count(0)
    expect(tab.link("..")).to_be_visible()


@pytest.mark.long(reason="costly; CI has the ordinary use of these screens")
def test_the_keyboard_is_enough(tab):
    keyboard = tab.page.keyboard

    def activate(target):
        for _ in range(60):
            if target.evaluate("(element) => element === document.activeElement"):
                return keyboard.press("Enter")
            keyboard.press("Tab")
        pytest.fail(f"Tab does not reach {target}")

    tab.go("topics")
    activate(tab.link("Skip to content"))
    expect(tab.page.locator("h1")).to_be_focused()
    activate(tab.button("Create topic"))
    expect(tab.field("Name")).to_be_focused()
    keyboard.press("Escape")
    expect(tab.button("Create topic")).to_be_focused()
    keyboard.type("/orders")
    tab.shows("1 matching topic")
    activate(tab.link("orders"))
    expect(tab.page.get_by_role("heading", name="orders")).to_be_focused()
    expect(tab.rows("Messages")).to_have_count(50)
    keyboard.type("/order-007\n")
    opener = tab.button("Open offset 2 of partition 1")
    activate(opener)
    expect(tab.dialog).to_contain_text("refunded")
    activate(tab.button("Close"))
    expect(opener).to_be_focused()
    activate(tab.button("Dark theme"))
    tab.page.reload()
    expect(tab.page.locator("html")).to_have_css("color-scheme", "dark")


@pytest.mark.long(reason="costly; CI has the ordinary use of these screens")
def test_a_search_keeps_each_key_at_any_pace(tab):
    page, typed = tab.page, ""
    page.clock.install(time=0)
    tab.go("topics")
    field = tab.field("Search topics")
    field.focus()
    page.clock.pause_at(3600)
    # These pauses end just before and after the search reaches the URL.
    for pause_ms in range(140, 180, 2):
        for key in "ab":
            page.keyboard.type(key)
            page.clock.run_for(pause_ms)
            typed += key
        assert field.input_value() == typed


def test_a_hidden_tab_does_not_poll_and_an_old_request_is_dropped(tab):
    page, held = tab.page, []
    page.clock.install()
    page.route("**/topics?search=old*", lambda route: held.append(route))
    with page.expect_request("**/topics?search=old*"):
        tab.go("topics?search=old")
    with page.expect_event("requestfailed", timeout=15_000):
        tab.field("Search topics").fill("orders")
    expect(tab.column("Topics", 1)).to_have_text(["orders"])

    # Headless Chromium never hides a tab.
    hide = """(value) => {
        Object.defineProperty(document, "hidden", { value, configurable: true });
        document.dispatchEvent(new Event("visibilitychange"));
    }"""
    page.evaluate(hide, True)
    tab.link("Groups").click()
    expect(tab.link("billing")).to_be_visible()
    tab.requests.clear()
    page.clock.run_for(10_000)
    assert [each for each in tab.requests if "/api/" in each] == []
    with page.expect_request("**/groups?*"):
        page.evaluate(hide, False)


@pytest.mark.expected_lines(*EXPECTED_AFTER_FAULTS)
@pytest.mark.long(reason="costly; CI has the ordinary use of these screens")
def test_every_screen_works_while_a_broker_is_dead(browser, cluster):
    data = load(cluster.start())
    data.run("topics create lonely --partitions 3 --replication-factor 1")
    victim = cluster.leader("orders")
    with (
        open_tab(browser, cluster.brokers[victim % 3 + 1].http) as tab,
        open_tab(browser, cluster.brokers[victim].http) as orphan,
    ):
        orphan.expected_failures += ["net::ERR_", "status of 503"]
        orphan.go("topics")
        expect(orphan.rows("Topics", "orders")).to_contain_text("300")
        tab.go("topics/orders/messages?order=live")
        tab.shows("Waiting for new messages")
        cluster.kill(victim)

        orphan.shows("The broker does not respond. Showing the data of")
        expect(orphan.rows("Topics", "orders")).to_contain_text("300")
        orphan.audit("unreachable")
        data.write("orders", [{"partition": 0, "value": "after the kill"}])
        expect(tab.column("Messages", VALUE)).to_have_text(["after the kill"])
        tab.link("Health").click()
        expect(tab.rows("Brokers", f"Broker {victim}")).to_contain_text("Down")
        expect(tab.page.get_by_role("alert").first).to_contain_text("Next:")
        tab.audit("degraded-health")
        tab.link("Traffic").click()
        expect(tab.rows("Brokers", f"Broker {victim}")).to_contain_text("Down" + "unknown" * 4)
        tab.audit("degraded-traffic")
        tab.go("topics")
        expect(tab.rows("Topics", "lonely")).to_contain_text(re.compile("1 offline.*unknown"))
        tab.audit("degraded-topics")
        for route, text in {
            "topics/orders/partitions": f"{victim} out of sync",
            "topics/orders/messages?order=oldest": "order-000",
            "topics/orders/settings": "365d",
            "topics/lonely/history": "The plot lacks 1 partition",
            "groups": "billing",
            "group?name=billing": "Lag in records12",
            "undo": "Nothing to undo",
            "history": "The totals lack parts of 1 topic",
        }.items():
            tab.go(route)
            tab.shows(text)
        tab.audit("degraded-history")

        cluster.start(victim)
        expect(orphan.rows("Topics", "orders")).to_contain_text("301")
        expect(orphan.page.get_by_text("Showing the data of")).to_have_count(0)


def test_a_user_signs_in_and_gets_only_what_the_acls_allow(browser):
    broker = Strandline(access.authorizer("ANONYMOUS"), S3Server.environment())
    broker.settings |= {
        "listeners": f"PLAINTEXT://{broker.bootstrap},SASL_PLAINTEXT://127.0.0.1:{free_ports(1)[0]}",
        "sasl.enabled.mechanisms": "SCRAM-SHA-512",
        "strandline.console.enable": "true",
        "strandline.console.read.only": "false",
    }
    with broker, open_tab(browser, broker.http) as tab:
        data = Samples(broker.bootstrap)
        data.run("users set alice", stdin=access.PASSWORD.encode())
        for topic in ("listed", "readable", "secret"):
            data.run(f"topics create {topic}")
        data.write("readable", [{"value": "for alice"}])
        access.grant(broker.bootstrap, "alice", "Read Topic readable", "Describe Topic listed")

        def sign_in(password):
            tab.field("User name").fill("alice")
            tab.field("Password").fill(password)
            tab.button("Sign in").click()

        tab.expected_failures += ["status of 401"]
        tab.go("")
        sign_in("wrong")
        expect(tab.page.get_by_role("alert")).to_be_visible()
        tab.audit("sign-in")
        sign_in(access.PASSWORD)
        expect(tab.column("Topics", 1)).to_have_text(["listed", "readable"])
        tab.shows("User:alice")
        expect(tab.link("Health").or_(tab.link("Security"))).to_have_count(0)
        expect(tab.button("Create topic")).to_be_disabled()
        tab.link("listed").click()
        tab.link("Messages").click()
        tab.shows("Messages need Read on the topic")
        expect(tab.button("Delete topic")).to_have_accessible_description("This needs Delete on the topic.")
        tab.audit("forbidden")

        tab.page.context.clear_cookies()
        tab.go("topics/readable")
        tab.shows("Your sign-in has ended")
        sign_in(access.PASSWORD)
        expect(tab.column("Messages", VALUE)).to_have_text(["for alice"])
        # Loopback always counts as secure.
        tab.page.add_init_script("Object.defineProperty(window, 'isSecureContext', { value: false })")
        tab.button("Sign out").click()
        tab.shows("This connection is not encrypted")
        expect(tab.field("Password")).to_be_empty()
        assert broker.complaints() == []


def test_a_record_is_sent_found_by_a_field_and_sent_again(tab, data):
    for topic in ("typed", "dlq.typed"):
        data.run(f"topics create {topic} --set errors.deadletterqueue.group.enable=true")
    data.write("typed", [{"key": "other", "value": '{"id": 7}'}])
    tab.go("topics/typed")
    fill(tab, "Send a record", {"Key": MARKUP, "Value": '{"to": {"id": 7}}'})
    fill(tab, "Add a header", {"Header 1": "via", "Value 1": "console"})
    tab.audit("send")
    confirm(tab, "Send")
    expect(tab.column("Messages", KEY)).to_have_text([MARKUP, "other"])
    search(tab, **{"JSON field": "to.id = 7"})
    expect(tab.column("Messages", KEY)).to_have_text([MARKUP])

    origin = {"topic": "typed", "partition": "0", "offset": "1"}
    data.write("dlq.typed", [{"value": None, "headers": [{"key": f"__dlq.errors.{it}", "value": origin[it]} for it in origin]}])
    tab.go("topics/dlq.typed?message=0-0")
    tab.button("Send again").click()
    expect(tab.dialog).to_contain_text("with 1 header")
    tab.audit("resend")
    confirm(tab, "Send")
    tab.shows("Sent to typed, partition 0, offset 2.")


def test_a_partial_download_says_so(tab, data, shared):
    data.run("topics create partial")
    data.run("produce partial -z zstd", stdin=b"x" * (5 << 20))
    producer = Producer({"bootstrap.servers": shared.bootstrap, "transactional.id": "partial"})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce("partial", "open")
    producer.flush(30)
    tab.go("topics/partial")
    tab.button("Export").click()
    expect(tab.dialog).to_contain_text("An open transaction")
    with tab.page.expect_download() as download:
        confirm(tab, "Export anyway")
    assert download.value.suggested_filename == "partial.incomplete.jsonl"
    producer.abort_transaction(30)
    tab.button("Open offset 0 of partition 0").click()
    tab.shows("The first 4 MiB of 5 MiB")
    with tab.page.expect_download() as download:
        tab.link("Export the whole message").click()
    assert len(json.loads(download.value.path().read_text())["value"]) == 5 << 20


def test_users_acls_and_quotas_are_managed(browser):
    settings = {**access.authorizer("ANONYMOUS"), "strandline.console.enable": "true", "strandline.console.read.only": "false"}
    with Strandline(settings, S3Server.environment()) as broker, open_tab(browser, broker.http) as tab:
        tab.go("security")
        fill(tab, "Create user", {"Name": MARKUP, "Password": "old"})
        expect(tab.button("Create")).to_be_disabled()
        tab.field("Repeat the password").fill("old")
        tab.field("Mechanism").select_option("SCRAM-SHA-256")
        tab.audit("create-user")
        confirm(tab, "Create")
        fill(tab, f"Change password of {MARKUP}", {"Password": "new", "Repeat the password": "new"})
        confirm(tab, "Change")
        tab.shows(f"Set the password of {MARKUP} for SCRAM-SHA-256.")
        tab.button(f"Delete {MARKUP}").click()
        confirm(tab, "Delete")
        tab.shows("No users yet")

        tab.link("ACLs").click()
        fill(tab, "Add ACLs", {"Principal": "alice", "Name": "orders-*"})
        tab.field("Read").check()
        tab.field("Write").check()
        tab.button("Add").click()
        tab.shows("no wildcard")
        expect(tab.button("Add")).to_be_disabled()
        tab.audit("add-acls")
        tab.field("Name").fill("orders-")
        tab.field("Match").select_option("Prefixed")
        tab.button("Add").click()
        tab.shows("Found no topic that starts with orders-")
        tab.field("I have read the warnings").check()
        confirm(tab, "Add")
        tab.button("Delete: Allow User:alice Write on Topic prefix orders-").click()
        confirm(tab, "Delete")
        expect(tab.column("ACLs", 3)).to_have_text(["Read"])
        commands = Samples(broker.bootstrap)
        commands.run("users set al", stdin=b"secret")
        for principal in ("al", "*"):
            commands.run(f"acls add --principal {principal} --topic news --operation read")
        tab.link("Users").click()
        tab.link("Show ACLs").click()
        expect(tab.column("ACLs", 1)).to_have_text(["User:*", "User:al"])
        tab.audit("acls")
        tab.field("Applies to user").fill("")
        tab.field("Applies to resource").fill("orders-eu")
        tab.button("Show those that apply").click()
        expect(tab.column("ACLs", 1)).to_have_text(["User:alice"])

        tab.link("Quotas").click()
        fill(tab, "Set a quota", {"User": "alice", "Produce": "10MiB", "Request time": "25"})
        tab.audit("set-quota")
        confirm(tab, "Save")
        fill(tab, "Edit User “alice”", {"Request time": ""})
        confirm(tab, "Save")
        expect(tab.rows("quotas")).not_to_contain_text("25%")
        expect(tab.column("quotas", 2)).to_have_text(["10 MiB/s"])
        tab.button("Remove User “alice”").click()
        confirm(tab, "Remove")
        tab.shows("No quotas yet")
        assert broker.complaints() == []


def test_a_read_only_console_offers_no_changes(browser):
    with (
        Strandline({"strandline.console.read.only": "true"}, S3Server.environment()) as broker,
        open_tab(browser, broker.http) as tab,
    ):
        tab.go("history")
        tab.shows("strandline topics create")
        tab.audit("empty-cluster")
        data = Samples(broker.bootstrap)
        data.run("topics create wide --partitions 51")
        data.commit("billing", "wide", [0])
        for route, name in (
            ("topics", "Create topic"),
            ("security/users", "Create user"),
            ("security/quotas", "Set a quota"),
            ("topics/wide/partitions", "Send a record"),
            ("group?name=billing", "Replay from…"),
            ("group?name=billing", "Delete group"),
            ("topics/wide/partitions", "Add partitions"),
            ("topics/wide/partitions", "Delete topic"),
        ):
            tab.go(route)
            expect(tab.button(name)).to_be_disabled()
            expect(tab.button(name)).to_have_accessible_description("The console is read-only.")
        tab.button("Next").click()
        expect(tab.column("Partitions", 1)).to_have_text(["50"])
        tab.audit("read-only")
        tab.link("Settings").click()
        tab.shows("retention.ms")
        expect(tab.page.get_by_role("button", name="Edit")).to_have_count(0)
        assert broker.complaints() == []
