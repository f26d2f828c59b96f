"""Calls a broker's HTTP API."""

import base64
import contextlib
import http.client
import json
import ssl
import urllib.parse
from collections.abc import Iterator, Mapping
from typing import Any

from checks import require, wait_until


def basic(user: str, password: str) -> dict[str, str]:
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


class Api:
    """A `route` is a path below /api/v1, with the method before it unless that is GET. A body of bytes is a file."""

    def __init__(self, address: str, headers: Mapping[str, str] | None = None, tls: ssl.SSLContext | None = None) -> None:
        self.address, self.headers, self.tls = address, dict(headers or {}), tls

    @contextlib.contextmanager
    def open(self, route: str, body: object = None, **query: object) -> Iterator[http.client.HTTPResponse]:
        method, _, path = route.rpartition(" ")
        pairs = {name.rstrip("_"): "true" if value is True else value for name, value in query.items() if value is not None}
        connection = http.client.HTTPConnection(self.address, timeout=60)
        if self.tls:
            connection = http.client.HTTPSConnection(self.address, timeout=60, context=self.tls)
        with contextlib.closing(connection):
            kind = "application/octet-stream" if isinstance(body, bytes) else "application/json"
            text = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
            target = f"/api/v1/{path}?{urllib.parse.urlencode(pairs, doseq=True)}"
            connection.request(method or "GET", target, text, {"Content-Type": kind, **self.headers})
            with connection.getresponse() as response:
                yield response

    def __call__(self, route: str, body: object = None, **query: object) -> Any:
        with self.open(route, body, **query) as response:
            text = response.read()
            require(response.status < 300, f"{route}: {response.status} {text!r}")
            if cookie := response.getheader("Set-Cookie"):
                self.headers["Cookie"] = cookie.split(";")[0]
            if response.getheader("Content-Type") == "application/x-ndjson":
                return [json.loads(line) for line in text.splitlines()]
            return json.loads(text or "null")

    def refusal(self, route: str, body: object = None, **query: object) -> str:
        """Returns the status and the message."""
        with self.open(route, body, **query) as response:
            require(response.status >= 400, f"{route} {query} succeeded")
            return f"{response.status} {json.load(response)['message']}"

    def page(self, topic: str, **query: object) -> tuple[list[Any], str | None]:
        """Returns the messages of one scan, and its cursor."""
        *events, last = self(f"topics/{topic}/messages", None, **query)
        require(last["end"]["reason"] in ("complete", "limit"), str(last))
        return [each["message"] for each in events if "message" in each], last["end"]["cursor"]

    def messages(self, topic: str, **query: object) -> list[Any]:
        """Returns the messages of all pages."""
        found, cursor = self.page(topic, **query)
        while cursor:
            more, cursor = self.page(topic, **query, cursor=cursor)
            found += more
        return found


def await_traffic(api: Api) -> None:
    """Waits for a sample of all running brokers that ends after this call. The history then has all earlier traffic."""
    now_ms = api("traffic")["freshness"]["as_of_ms"]

    def has_sample() -> bool:
        newest = api("traffic")["history"][-1:]
        return any(each["end_ms"] > now_ms + 100 and not each["rates"]["missing_brokers"] for each in newest)

    wait_until(has_sample, "a sample of the traffic", 60)


def moved(traffic: Mapping[str, Any]) -> dict[str, float]:
    """Returns the bytes and the records in a history of traffic."""
    sums = dict.fromkeys(("bytes_in", "records_in", "bytes_out", "records_out"), 0.0)
    for sample in traffic["history"]:
        for name in sums:
            sums[name] += (sample["rates"][f"{name}_per_second"] or 0) * (sample["end_ms"] - sample["start_ms"]) / 1000
    return sums


def events(response: http.client.HTTPResponse, kind: str) -> Iterator[Any]:
    """Yields a running scan's events of one kind. Fails if a minute's progress passes without one."""
    require(response.status == 200, f"status {response.status}")
    waited = 0
    for event in map(json.loads, response):
        waited = 0 if kind in event else waited + ("progress" in event)
        require(waited < 300, f"no {kind}: {event}")
        if kind in event:
            yield event[kind]
