"""A schema registry that can fail, or lose its schemas."""

import contextlib
import json
from http.server import BaseHTTPRequestHandler
from urllib.parse import urlsplit

from json_server import json_server
from life import avro
from operated import Settings

SCHEMA_NOT_FOUND = 40403


class Registry:
    def __init__(self) -> None:
        self.schemas, self.is_down = avro.SCHEMAS, False
        self._serving = contextlib.ExitStack()
        self.url = self._serving.enter_context(json_server(self._answer))

    def settings(self) -> Settings:
        return {"strandline.schema.registry.url": self.url}

    def _answer(self, request: BaseHTTPRequestHandler, _: bytes) -> tuple[int, object]:
        if self.is_down:
            return 503, {}
        schemas = self.schemas
        # Each version has its own number as its id.
        match urlsplit(request.path).path.split("/")[1:]:
            case ["subjects", _, "versions"] if schemas:
                return 200, list(schemas)
            case ["schemas", "ids", number] | ["subjects", _, "versions", number] if int(number) in schemas:
                return 200, {"id": int(number), "version": int(number), "schema": json.dumps(schemas[int(number)])}
        return 404, {"error_code": SCHEMA_NOT_FOUND, "message": "Schema not found"}
