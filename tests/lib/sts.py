"""A token service like AWS STS, over HTTPS. It exchanges one web identity token for the keys of the tests' S3 user."""

import contextlib
import http.server
import tempfile
import threading
from pathlib import Path
from urllib.parse import parse_qs

from certificates import replace
from s3_server import S3Server
from store_transport import shared_certificate

ROLE, TOKEN = "arn:aws:iam::1:role/broker", "token-of-the-pod"
KEYS = """<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>
<AccessKeyId>{AWS_ACCESS_KEY_ID}</AccessKeyId><SecretAccessKey>{AWS_SECRET_ACCESS_KEY}</SecretAccessKey><SessionToken/>
<Expiration>2999-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>"""


class _Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        form = parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())
        is_valid = (form.get("RoleArn"), form.get("WebIdentityToken")) == ([ROLE], [TOKEN])
        body = (KEYS.format(**S3Server.environment()) if is_valid else "<Error><Code>InvalidIdentityToken</Code></Error>").encode()
        self.send_response(200 if is_valid else 400)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def web_identity():
    """Runs the service, and yields the environment of a pod that uses it."""
    with tempfile.TemporaryDirectory() as name, http.server.ThreadingHTTPServer(("127.0.0.1", 0), _Handler) as server:
        folder, certificate = Path(name), shared_certificate()
        server.socket = certificate.server.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield {"AWS_ROLE_ARN": ROLE, "AWS_WEB_IDENTITY_TOKEN_FILE": str(replace(folder / "token", TOKEN.encode())),
                   "AWS_ENDPOINT_URL_STS": f"https://127.0.0.1:{server.server_port}",
                   "SSL_CERT_FILE": str(certificate.authority)}
        finally:
            server.shutdown()
