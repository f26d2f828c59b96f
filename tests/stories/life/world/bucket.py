"""An S3 bucket in memory. MinIO and SeaweedFS are Go programs, whose clock no library can shift."""

import hashlib
import threading
import time
import uuid
from collections.abc import Mapping
from email.utils import formatdate
from typing import NamedTuple
from urllib.parse import unquote
from xml.etree import ElementTree
from xml.sax.saxutils import escape

from faulty_store import Request

Response = tuple[int, dict[str, object], bytes]
PAGE_KEYS = 1000


class Stored(NamedTuple):
    data: bytes
    written: float
    tag: str


class Upload(NamedTuple):
    key: str
    began: float
    parts: dict[int, bytes]


def element(name: str, *children: str, **fields: object) -> str:
    texts = (f"<{field}>{escape(str(value))}</{field}>" for field, value in fields.items())
    return f"<{name}>{''.join((*texts, *children))}</{name}>"


def document(name: str, *children: str, **fields: object) -> Response:
    return 200, {}, element(name, *children, **fields).encode()


def error(status: int, code: str) -> Response:
    return status, {}, element("Error", Code=code, Message=code).encode()


def iso(moment: float) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime(moment))


def deleted_keys(body: bytes) -> list[str]:
    return [each.text or "" for each in ElementTree.fromstring(body).iterfind(".//{*}Key")]


class Bucket:
    def __init__(self, objects: Mapping[str, Stored] | None = None) -> None:
        self._objects = dict(objects or {})
        self._uploads: dict[str, Upload] = {}
        self._intact: dict[str, Stored] = {}
        self.ever_damaged: set[str] = set()
        self._lock = threading.Lock()

    def snapshot(self) -> dict[str, Stored]:
        with self._lock:
            return dict(self._objects)

    def unfinished_parts(self) -> dict[str, bytes]:
        """Returns the parts of the unfinished uploads, as `key#upload-number`."""
        with self._lock:
            return {f"{it.key}#{name}-{at}": part for name, it in self._uploads.items() for at, part in it.parts.items()}

    def damage(self, key: str, data: bytes | None, is_final: bool = False) -> None:
        """Changes an object's bytes, or removes it for None. Unless that is final, `repair` brings the intact version back."""
        with self._lock:
            if intact := self._objects.pop(key, None):
                if not is_final:
                    self._intact[key] = intact
                self.ever_damaged.add(key)
                if data is not None:
                    self._objects[key] = intact._replace(data=data)

    def remove(self, key: str) -> None:
        with self._lock:
            self._delete(key)

    def repair(self) -> None:
        """Restores the damaged objects that no request has replaced or deleted."""
        with self._lock:
            self._objects.update(self._intact)
            self._intact.clear()

    def serve(self, request: Request, headers: Mapping[str, str], body: bytes) -> Response:
        signed = headers.get("x-amz-content-sha256")
        if signed not in (None, "UNSIGNED-PAYLOAD") and signed != hashlib.sha256(body).hexdigest():
            return error(400, "XAmzContentSHA256Mismatch")
        with self._lock:
            if "uploads" in request.query or "uploadId" in request.query:
                return self._multipart(request, body)
            if not request.key:
                return self._whole_bucket(request.query, body)
            if request.method == "PUT":
                return self._put(request.key, headers, body)
            if request.method == "DELETE":
                self._delete(request.key)
                return 204, {}, b""
            return self._get(request.key, headers.get("range"))

    def _store(self, key: str, data: bytes) -> str:
        self._intact.pop(key, None)
        self._objects[key] = Stored(data, time.time(), f'"{hashlib.md5(data).hexdigest()}"')
        return self._objects[key].tag

    def _delete(self, key: str) -> None:
        self._intact.pop(key, None)
        self._objects.pop(key, None)

    def _put(self, key: str, headers: Mapping[str, str], body: bytes) -> Response:
        if headers.get("if-none-match") == "*" and key in self._objects:
            return error(412, "PreconditionFailed")
        if not (source := headers.get("x-amz-copy-source")):
            return 200, {"etag": self._store(key, body)}, b""
        original = self._objects.get(unquote(source).lstrip("/").partition("/")[2])
        return document("CopyObjectResult", ETag=self._store(key, original.data)) if original else error(404, "NoSuchKey")

    def _get(self, key: str, wanted: str | None) -> Response:
        if not (found := self._objects.get(key)):
            return error(404, "NoSuchKey")
        headers: dict[str, object] = {"etag": found.tag, "last-modified": formatdate(found.written, usegmt=True)}
        if not wanted:
            return 200, headers, found.data
        size, (first, last) = len(found.data), wanted.removeprefix("bytes=").split("-")
        start, end = (int(first), min(int(last or size) + 1, size)) if first else (max(size - int(last), 0), size)
        if start >= size:
            return error(416, "InvalidRange")
        return 206, {**headers, "content-range": f"bytes {start}-{end - 1}/{size}"}, found.data[start:end]

    def _whole_bucket(self, query: Mapping[str, str], body: bytes) -> Response:
        if "list-type" in query:
            return self._list(query)
        if "delete" not in query:
            # Brokers also ask for the bucket's settings, which the documented policy need not allow.
            return error(403, "AccessDenied")
        keys = deleted_keys(body)
        for key in keys:
            self._delete(key)
        return document("DeleteResult", *(element("Deleted", Key=key) for key in keys))

    def _list(self, query: Mapping[str, str]) -> Response:
        prefix, after = query.get("prefix", ""), query.get("continuation-token") or query.get("start-after", "")
        names = {key for key in self._objects if key.startswith(prefix)}
        if query.get("delimiter"):
            names = {key[: key.find("/", len(prefix)) + 1 or None] for key in names}
        left = sorted(name for name in names if name > after)
        page = left[: min(int(query.get("max-keys", PAGE_KEYS)), PAGE_KEYS)]
        objects = [
            element("Contents", Key=name, LastModified=iso(it.written), ETag=it.tag, Size=len(it.data))
            for name in page
            if (it := self._objects.get(name))
        ]
        prefixes = [element("CommonPrefixes", Prefix=name) for name in page if name not in self._objects]
        more = {"IsTruncated": "true", "NextContinuationToken": page[-1]} if page != left else {"IsTruncated": "false"}
        return document("ListBucketResult", *objects, *prefixes, **more)

    def _multipart(self, request: Request, body: bytes) -> Response:
        if "uploads" in request.query and request.method == "POST":
            self._uploads[name := uuid.uuid4().hex] = Upload(request.key, time.time(), {})
            return document("InitiateMultipartUploadResult", UploadId=name)
        if "uploads" in request.query:
            found = [
                element("Upload", Key=it.key, UploadId=name, Initiated=iso(it.began))
                for name, it in self._uploads.items()
                if it.key.startswith(request.query.get("prefix", ""))
            ]
            return document("ListMultipartUploadsResult", *found, IsTruncated="false")
        if not (upload := self._uploads.get(request.query["uploadId"])):
            return error(404, "NoSuchUpload")
        if request.method == "PUT":
            upload.parts[int(request.query["partNumber"])] = body
            return 200, {"etag": f'"{hashlib.md5(body).hexdigest()}"'}, b""
        del self._uploads[request.query["uploadId"]]
        if request.method == "DELETE":
            return 204, {}, b""
        numbers = [int(each.text or 0) for each in ElementTree.fromstring(body).iterfind(".//{*}PartNumber")]
        data = b"".join(upload.parts[number] for number in numbers)
        return document("CompleteMultipartUploadResult", ETag=self._store(upload.key, data))
