"""The base class of the tests' S3 servers: the settings for a broker, and direct access to the objects."""

import datetime
import hashlib
import hmac
import urllib.error
import urllib.request
from urllib.parse import quote
from xml.etree import ElementTree

from checks import require

ACCESS_KEY, SECRET_KEY, REGION = "strandline-tests", "strandline-tests-secret", "us-east-1"


class S3Server:
    endpoint = None
    # A command that starts the server's program, for example with a lower priority.
    launcher = ()

    def settings(self, url="s3://strandline/tests"):
        return {"strandline.store.url": url, "strandline.store.s3.endpoint": self.endpoint,
                "strandline.store.s3.region": REGION, "strandline.store.s3.path.style.access": "true"}

    @staticmethod
    def environment(access_key="writer", secret_key="writer-secret"):
        return {"AWS_ACCESS_KEY_ID": access_key, "AWS_SECRET_ACCESS_KEY": secret_key, "AWS_EC2_METADATA_DISABLED": "true"}

    def signed_headers(self, method, path, body=b""):
        """Returns headers signed with AWS Signature Version 4. `path` may include a query."""
        now = datetime.datetime.now(datetime.timezone.utc)
        stamp, day = now.strftime("%Y%m%dT%H%M%SZ"), now.strftime("%Y%m%d")
        path, _, query = path.partition("?")
        digest = hashlib.sha256(body).hexdigest()
        host = self.endpoint.split("//")[1]
        headers = {"host": host, "x-amz-content-sha256": digest, "x-amz-date": stamp}
        names = ";".join(sorted(headers))
        canonical = "\n".join([method, quote(path), query, *(f"{k}:{headers[k]}" for k in sorted(headers)), "", names, digest])
        scope = f"{day}/{REGION}/s3/aws4_request"
        to_sign = "\n".join(["AWS4-HMAC-SHA256", stamp, scope, hashlib.sha256(canonical.encode()).hexdigest()])
        key = f"AWS4{SECRET_KEY}".encode()
        for part in (day, REGION, "s3", "aws4_request"):
            key = hmac.new(key, part.encode(), hashlib.sha256).digest()
        signature = hmac.new(key, to_sign.encode(), hashlib.sha256).hexdigest()
        headers["authorization"] = f"AWS4-HMAC-SHA256 Credential={ACCESS_KEY}/{scope}, SignedHeaders={names}, Signature={signature}"
        return headers

    def request(self, method, path, body=b"", headers=None):
        """Sends one signed request; returns (status, body)."""
        headers = {"content-type": "application/octet-stream", **self.signed_headers(method, path, body), **(headers or {})}
        path, _, query = path.partition("?")
        url = self.endpoint + quote(path) + (f"?{query}" if query else "")
        try:
            with urllib.request.urlopen(urllib.request.Request(url, data=body or None, method=method, headers=headers), timeout=30) as answer:
                return answer.status, answer.read()
        except urllib.error.HTTPError as error:
            return error.code, error.read()

    def call(self, method, path, body=b"", headers=None):
        """Sends a request that must succeed, and returns the response body."""
        status, data = self.request(method, path, body, headers)
        require(status < 300, f"{method} {path}: {status} {data[:300]}")
        return data

    def keys(self, url="s3://strandline/tests"):
        """Returns the keys of all objects, relative to the URL."""
        bucket, prefix = url.removeprefix("s3://").split("/", 1)
        found, token = set(), ""
        while True:
            page = ElementTree.fromstring(self.call("GET", f"/{bucket}?{token}list-type=2&prefix={quote(prefix + '/', safe='')}"))
            found.update(key.text.removeprefix(prefix + "/") for key in page.iterfind("{*}Contents/{*}Key") if not key.text.endswith("/"))
            if page.findtext("{*}IsTruncated") != "true":
                return found
            token = f"continuation-token={quote(page.findtext('{*}NextContinuationToken'), safe='')}&"

    def unfinished_uploads(self, bucket="strandline"):
        """Returns the keys of the first 1000 unfinished multipart uploads."""
        return [key.text for key in ElementTree.fromstring(self.call("GET", f"/{bucket}?uploads=")).iterfind("{*}Upload/{*}Key")]
