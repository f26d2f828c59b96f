"""An Iceberg REST catalogue for tests with faults. pyiceberg's own code validates each requirement and applies each update.

The tables are in memory, because pyiceberg's SqlCatalog cannot store format version 3.
"""

import json
import threading
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, unquote, urlsplit

from pydantic import TypeAdapter
from pyiceberg.catalog.rest import RestCatalog
from pyiceberg.exceptions import CommitFailedException
from pyiceberg.partitioning import PartitionSpec
from pyiceberg.schema import Schema
from pyiceberg.table.metadata import new_table_metadata
from pyiceberg.table.sorting import UNSORTED_SORT_ORDER
from pyiceberg.table.update import TableRequirement, TableUpdate, update_table_metadata

CLIENT_ID, CLIENT_SECRET, READER_TOKEN = "broker", "s3cret &=", "reader-token"
REQUIREMENTS, UPDATES = TypeAdapter(list[TableRequirement]), TypeAdapter(list[TableUpdate])


def attach(database, url):
    """Makes the catalogue at `url` available to DuckDB under the name `lake`."""
    return database.execute(f"ATTACH '' AS lake (TYPE iceberg, ENDPOINT '{url}', TOKEN '{READER_TOKEN}', ACCESS_DELEGATION_MODE 'none')")


class Rejected(Exception):
    """Its arguments are the status and the message."""


class IcebergCatalog:
    """Set `is_down` to fail all requests. The next `lost_responses` commits take effect, but return an error."""

    def __init__(self):
        self.namespaces, self.tables, self.tokens = set(), {}, {READER_TOKEN}
        self.is_down, self.lost_responses, self.invalid, self.lock = False, 0, [], threading.Lock()
        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.catalog, self.server.handle_error = self, lambda *_: None
        self.url = f"http://127.0.0.1:{self.server.server_port}"

    def __enter__(self):
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_):
        self.server.shutdown()

    def settings(self):
        return {"strandline.table.catalog.url": self.url, "strandline.table.catalog.oauth.client.id": CLIENT_ID,
                "strandline.table.catalog.oauth.client.secret": CLIENT_SECRET, "strandline.table.catalog.commit.interval.ms": "200"}

    def client(self, **properties):
        return RestCatalog("tests", uri=self.url, token=READER_TOKEN, **properties)

    def revoke_tokens(self):
        self.tokens = {READER_TOKEN}

    def serve(self, method, path, token, body):
        if self.is_down:
            raise Rejected(503, "down")
        if path == ["oauth", "tokens"]:
            form = dict(parse_qsl(body))
            if (form["grant_type"], form["client_id"], form["client_secret"]) != ("client_credentials", CLIENT_ID, CLIENT_SECRET):
                raise Rejected(401, "wrong credentials")
            self.tokens.add(token := uuid.uuid4().hex)
            return {"access_token": token, "token_type": "bearer", "expires_in": 3600}
        if token not in self.tokens:
            raise Rejected(401, "unknown token")
        match method, path:
            case "GET", ["config"]:
                return {"defaults": {}, "overrides": {"prefix": "main"}}
            case "GET", ["main", "namespaces"]:
                return {"namespaces": [[name] for name in self.namespaces]}
            case "POST", ["main", "namespaces"]:
                self.namespaces.add("\x1f".join(json.loads(body)["namespace"]))
                return json.loads(body)
            case _, ["main", "namespaces", namespace, *_] if namespace not in self.namespaces:
                raise Rejected(404, "no such namespace")
            case "GET" | "HEAD", ["main", "namespaces", namespace]:
                return {"namespace": [namespace], "properties": {}}
            case "POST", ["main", "namespaces", _, "tables"]:
                return self.create(json.loads(body))
            case "GET", [*_, "tables", name] if name in self.tables:
                return self.loaded(name)
            case "POST", [*_, "tables", name] if name in self.tables:
                return self.commit(name, json.loads(body))
            case "DELETE", [*_, "tables", name] if name in self.tables:
                del self.tables[name]
                return {}
        raise Rejected(404, "not found")

    def create(self, request):
        if request["name"] in self.tables:
            raise Rejected(409, "the table exists")
        schema, spec = Schema.model_validate(request["schema"]), PartitionSpec.model_validate(request["partition-spec"])
        table = new_table_metadata(schema, spec, UNSORTED_SORT_ORDER, request["location"], request["properties"])
        # pyiceberg does not start the row ids of a new table.
        self.tables[request["name"]] = table.model_copy(update={"next_row_id": 0}) if table.format_version == 3 else table
        return self.loaded(request["name"])

    def commit(self, name, request):
        try:
            for requirement in REQUIREMENTS.validate_python(request["requirements"]):
                requirement.validate(self.tables[name])
        except CommitFailedException as error:
            raise Rejected(409, str(error)) from None
        # Two brokers may expire the same snapshot. No requirement can prevent that, and pyiceberg treats it as an error.
        removed = (each for update in request["updates"] for each in update.get("snapshot-ids", ()))
        if not all(map(self.tables[name].snapshot_by_id, removed)):
            raise Rejected(409, "the snapshot has already expired")
        self.tables[name] = update_table_metadata(self.tables[name], tuple(UPDATES.validate_python(request["updates"])))
        if self.lost_responses:
            self.lost_responses -= 1
            raise Rejected(504, "the response was lost")
        return self.loaded(name)

    def loaded(self, name):
        table = self.tables[name]
        metadata = table.model_dump(mode="json", by_alias=True, exclude_none=True)
        return {"metadata-location": f"{table.location}/metadata/in-memory.metadata.json", "metadata": metadata, "config": {}}


class Handler(BaseHTTPRequestHandler):
    def respond(self):
        catalog, body = self.server.catalog, self.rfile.read(int(self.headers["content-length"] or 0)).decode()
        path = [unquote(part) for part in urlsplit(self.path).path.split("/")[2:]]
        try:
            with catalog.lock:
                status, reply = 200, catalog.serve(self.command, path, (self.headers["authorization"] or "").removeprefix("Bearer "), body)
        except Exception as error:
            status, message = error.args if isinstance(error, Rejected) else (400, repr(error))
            catalog.invalid += [message] * (status == 400)
            reply = {"error": {"message": message, "type": "NoSuchTableException" if status == 404 else "Exception", "code": status}}
        content = json.dumps(reply).encode()
        self.send_response(status)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(content)))
        self.end_headers()
        self.wfile.write(content * (self.command != "HEAD"))

    do_GET = do_HEAD = do_POST = do_DELETE = respond

    def log_message(self, *_):
        pass
