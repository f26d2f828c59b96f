"""A strict in-memory emulator of the XML API of Google Cloud Storage, with a metadata server that issues its token.

The public emulators ignore `x-goog-if-generation-match`, so the broker rejects them. This one also rejects unknown requests, small parts,
wrong checksums and objects without the KMS key. Its pages are short, as GCS permits, so that small tests need several.
"""

import base64
import hashlib
import itertools
import json
import multiprocessing
import re
import signal
import ssl
import sys
import threading
import time
from collections import namedtuple
from email.utils import formatdate
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, unquote
from xml.etree import ElementTree
from xml.sax.saxutils import escape

from crc32c import crc32c

from broker import die_with_parent
from checks import equal
from store_transport import Transport

BUCKET, TOKEN = "strandline", "strandline-tests-token"
KMS_HEADER, KMS_KEY = "x-goog-encryption-kms-key-name", "projects/p/locations/l/keyRings/r/cryptoKeys/k"
CONDITION = "x-goog-if-generation-match"
PAGE_ENTRIES, MIN_PART_BYTES = 7, 5 << 20
DIGESTS = {"crc32c": lambda data: crc32c(data).to_bytes(4, "big"), "md5": lambda data: hashlib.md5(data).digest()}
# A thread would wait for the interpreter lock while the test is busy. A fork would inherit earlier tests' connections
# of DuckDB without their threads, and crash when it collects one as garbage.
PROCESSES = multiprocessing.get_context("spawn")

Object = namedtuple("Object", "data generation time")
Upload = namedtuple("Upload", "key time parts")
Request = namedtuple("Request", "key query headers body")


class Gcs:
    def __init__(self, tls=True, bucket_settings=None, flaws=None):
        """`bucket_settings` are fields of the bucket's resource: cloud.google.com/storage/docs/json_api/v1/buckets.

        `flaws` has a function for some operations of `Store`, which gets the store and each request first.
        """
        self.bucket_settings, self.flaws = bucket_settings or {}, flaws or {}
        self.transport, self._unchecked = Transport(tls), PROCESSES.RawValue("q", 0)

    def __enter__(self):
        ports, child_end = PROCESSES.Pipe(duplex=False)
        certificate = self.transport.certificate
        key_files = certificate and (certificate.chain, certificate.key)
        arguments = (child_end, key_files, self._unchecked, self.bucket_settings, self.flaws)
        self.process = PROCESSES.Process(target=serve, args=arguments, daemon=True)
        with ports:
            with child_end:
                self.process.start()
            port, metadata_port = ports.recv()
        self.endpoint = f"{self.transport.scheme}://127.0.0.1:{port}"
        self.metadata_address = f"127.0.0.1:{metadata_port}"
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.join()

    def settings(self):
        return {"strandline.store.url": f"gs://{BUCKET}/tests", "strandline.store.gcs.endpoint": self.endpoint,
                "strandline.store.gcs.kms.key": KMS_KEY}

    def environment(self, is_valid=True):
        """Returns variables that hide the developer's own credentials, and select our metadata server."""
        return {"GCE_METADATA_HOST": self.metadata_address, "GCE_METADATA_IP": self.metadata_address, "HOME": "/nonexistent",
                "GOOGLE_APPLICATION_CREDENTIALS": "", "GOOGLE_BEARER_TOKEN": "" if is_valid else "wrong", **self.transport.environment()}

    def request(self, method: str, path: str, body: bytes = b"", headers: dict[str, str] | None = None) -> tuple[int, bytes]:
        """Sends one request with the token; returns (status, body)."""
        return self.transport.send(method, self.endpoint + path, body, {"authorization": f"Bearer {TOKEN}", **(headers or {})})

    def start_upload(self, key):
        """Returns the id of a new multipart upload."""
        status, body = self.request("POST", f"/{BUCKET}/{key}?uploads", headers={KMS_HEADER: KMS_KEY})
        equal(status, 200, "the status of a new upload")
        return ElementTree.fromstring(body).findtext("UploadId")

    def uploads_without_checksum(self) -> int:
        """Returns how many objects and parts have arrived without a checksum. Copies have no body, and do not count."""
        return self._unchecked.value


def serve(ports, key_files, unchecked, bucket_settings, flaws):
    """Runs in the emulator's process, and sends the ports of its two servers once they listen."""
    die_with_parent()
    # Ctrl-C reaches this process too, but its parent ends it.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    for name, flaw in flaws.items():
        setattr(Store, name, flawed(getattr(Store, name), flaw))
    server, metadata = Server(("127.0.0.1", 0), Handler), Server(("127.0.0.1", 0), Handler)
    server.store, server.lock = Store(unchecked, bucket_settings), threading.Lock()
    metadata.store, metadata.lock = Metadata(), threading.Lock()
    if key_files:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(*key_files)
        # Each connection's own thread does the handshake, so that a slow client delays no other.
        server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
    threading.Thread(target=metadata.serve_forever, daemon=True).start()
    ports.send((server.server_port, metadata.server_port))
    server.serve_forever()


def flawed(operation, flaw):
    return lambda store, request: flaw(store, request) or operation(store, request)


class Rejected(Exception):
    """Its arguments are the status and the error code."""


def check(condition, status, code):
    if not condition:
        raise Rejected(status, code)


def xml(name, *children, **fields):
    return "".join([f"<{name}>", *children, *(f"<{tag}>{escape(str(value))}</{tag}>" for tag, value in fields.items()), f"</{name}>"])


def iso(seconds):
    return time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime(seconds))


def e_tag(found):
    return f'"{found.generation:032x}"'


def described(found):
    return {"etag": e_tag(found), "x-goog-generation": found.generation, "last-modified": formatdate(found.time, usegmt=True)}


class Metadata:
    """The metadata server. Like Google's, it uses plain HTTP."""

    def serve(self, method, path, query, headers, body):
        check(path == "/computeMetadata/v1/instance/service-accounts/default/token", 404, "NotFound")
        check(headers["metadata-flavor"] == "Google", 403, "AccessDenied")
        return 200, {}, json.dumps({"access_token": TOKEN, "expires_in": 3600, "token_type": "Bearer"})


class Store:
    """One bucket. Each operation returns (status, headers, body)."""

    def __init__(self, unchecked, settings):
        self.unchecked = unchecked
        self.settings = settings
        self.objects, self.uploads, self.numbers = {}, {}, itertools.count(1)

    def serve(self, method, path, query, headers, body):
        check(headers["authorization"] == f"Bearer {TOKEN}", 401, "AuthenticationRequired")
        check(method not in ("PUT", "POST") or "content-length" in headers, 411, "MissingContentLength")
        if (method, path) == ("GET", f"/storage/v1/b/{BUCKET}"):
            return 200, {}, json.dumps({"name": BUCKET, "softDeletePolicy": {"retentionDurationSeconds": "604800"}, **self.settings})
        bucket, _, key = path[1:].partition("/")
        check(bucket == BUCKET, 404, "NoSuchBucket")
        operation = self.route(method, key, query)
        check(operation, 400, "InvalidArgument")
        check(headers[KMS_HEADER] == (KMS_KEY if operation in (self.put, self.start) else None), 400, "InvalidArgument")
        check("if-none-match" not in headers and (operation == self.put or CONDITION not in headers), 400, "NotImplemented")
        request = Request(key, query, headers, body)
        if method == "PUT" and "x-goog-copy-source" not in headers:
            self.verify_checksums(request)
        return operation(request)

    def verify_checksums(self, request: Request) -> None:
        claims = [each.strip() for line in request.headers.get_all("x-goog-hash", ()) for each in line.split(",")]
        claims += [f"md5={each}" for each in request.headers.get_all("content-md5", ())]
        if not claims:
            self.unchecked.value += 1
        for name, _, value in (each.partition("=") for each in claims):
            check(name in DIGESTS, 400, "InvalidArgument")
            check(value == base64.b64encode(DIGESTS[name](request.body)).decode(), 400, "BadDigest")

    def route(self, method, key, query):
        if key:
            return {"GET": self.get, "HEAD": self.get, "PUT": self.put, "DELETE": self.delete, "POST uploads": self.start,
                    "PUT partNumber uploadId": self.put_part, "POST uploadId": self.complete,
                    "DELETE uploadId": self.abort}.get(" ".join([method, *sorted(query)]))
        if method == "GET" and query.keys() - {"prefix", "max-uploads"} == {"uploads"}:
            return self.list_uploads
        if method == "GET" and query.keys() - {"prefix", "delimiter", "start-after", "continuation-token", "max-keys"} == {"list-type"}:
            return self.list_objects
        return None

    def new(self, data):
        return Object(data, next(self.numbers), time.time())

    def put(self, request):
        generation = self.objects[request.key].generation if request.key in self.objects else 0
        check(request.headers[CONDITION] in (None, str(generation)), 412, "PreconditionFailed")
        body = request.body
        if source := request.headers["x-goog-copy-source"]:
            original = self.objects.get(unquote(source).lstrip("/").partition("/")[2])
            check(original, 404, "NoSuchKey")
            body = original.data
        self.objects[request.key] = created = self.new(body)
        return 200, described(created), ""

    def get(self, request):
        found = self.objects.get(request.key)
        check(found, 404, "NoSuchKey")
        if "range" not in request.headers:
            return 200, described(found), found.data
        first, last = re.fullmatch(r"bytes=(\d*)-(\d*)", request.headers["range"]).groups()
        size = len(found.data)
        start, end = (int(first), min(size, int(last or size) + 1)) if first else (max(0, size - int(last)), size)
        check(start < end, 416, "InvalidRange")
        return 206, {**described(found), "content-range": f"bytes {start}-{end - 1}/{size}"}, found.data[start:end]

    def delete(self, request):
        check(self.objects.pop(request.key, None), 404, "NoSuchKey")
        return 204, {}, ""

    def list_objects(self, request):
        prefix, delimiter = request.query.get("prefix", ""), request.query.get("delimiter")
        after = bytes.fromhex(request.query.get("continuation-token", "")).decode() or request.query.get("start-after", "")
        entries = {}
        for key in (key for key in self.objects if key.startswith(prefix)):
            if delimiter and delimiter in key[len(prefix):]:
                common = key[:key.index(delimiter, len(prefix)) + 1]
                entries[common] = xml("CommonPrefixes", Prefix=common)
            else:
                found = self.objects[key]
                entries[key] = xml("Contents", Key=key, LastModified=iso(found.time), ETag=e_tag(found), Size=len(found.data))
        names = sorted(name for name in entries if name > after)
        page = names[:min(PAGE_ENTRIES, int(request.query.get("max-keys", 0)) or PAGE_ENTRIES)]
        end = {"IsTruncated": "false"} if page == names else {"IsTruncated": "true", "NextContinuationToken": page[-1].encode().hex()}
        return 200, {}, xml("ListBucketResult", *map(entries.get, page), **end)

    def start(self, request):
        upload_id = f"upload+{next(self.numbers)}="
        self.uploads[upload_id] = Upload(request.key, time.time(), {})
        return 200, {}, xml("InitiateMultipartUploadResult", UploadId=upload_id)

    def upload(self, request):
        found = self.uploads.get(request.query["uploadId"])
        check(found and found.key == request.key, 404, "NoSuchUpload")
        return found

    def put_part(self, request):
        number = int(request.query["partNumber"])
        check(1 <= number <= 10_000, 400, "InvalidArgument")
        self.upload(request).parts[number] = part = self.new(request.body)
        return 200, {"etag": e_tag(part)}, ""

    def complete(self, request):
        parts = self.upload(request).parts
        listed = [(int(each.findtext("PartNumber")), each.findtext("ETag")) for each in ElementTree.fromstring(request.body)]
        check(listed and listed == sorted(set(listed)), 400, "InvalidPartOrder")
        check(all(number in parts and e_tag(parts[number]) == tag for number, tag in listed), 400, "InvalidPart")
        pieces = [parts[number].data for number, _ in listed]
        check(all(len(piece) >= MIN_PART_BYTES for piece in pieces[:-1]), 400, "EntityTooSmall")
        del self.uploads[request.query["uploadId"]]
        self.objects[request.key] = created = self.new(b"".join(pieces))
        return 200, described(created), xml("CompleteMultipartUploadResult", ETag=e_tag(created))

    def abort(self, request):
        self.upload(request)
        del self.uploads[request.query["uploadId"]]
        return 204, {}, ""

    def list_uploads(self, request):
        entries = [xml("Upload", Key=each.key, UploadId=upload_id, Initiated=iso(each.time))
                   for upload_id, each in self.uploads.items() if each.key.startswith(request.query.get("prefix", ""))]
        return 200, {}, xml("ListMultipartUploadsResult", *entries, IsTruncated="false")


class Server(ThreadingHTTPServer):
    request_queue_size = 256

    def handle_error(self, *arguments):
        # Tests kill brokers in the middle of requests, and start some that reject the certificate.
        if not isinstance(sys.exception(), (ConnectionError, ssl.SSLError)):
            super().handle_error(*arguments)


class Handler(BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

    def respond(self):
        length = int(self.headers.get("content-length", 0))
        body = self.rfile.read(length)
        path, _, query = self.path.partition("?")
        query = dict(parse_qsl(query, keep_blank_values=True))
        try:
            check(len(body) == length, 400, "IncompleteBody")
            with self.server.lock:
                status, headers, body = self.server.store.serve(self.command, unquote(path), query, self.headers, body)
        except Rejected as error:
            status, headers, body = error.args[0], {}, xml("Error", Code=error.args[1])
        body = body.encode() if isinstance(body, str) else body
        self.send_response_only(status)
        for name, value in {**headers, "date": formatdate(usegmt=True), "content-length": len(body)}.items():
            self.send_header(name, str(value))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = respond
