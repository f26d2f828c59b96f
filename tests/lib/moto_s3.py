"""Runs moto on a free loopback port as the tests' second S3 implementation. It accepts any credentials."""

import io
import logging
import subprocess
import sys
import threading

from broker import die_with_parent, end_quietly, free_ports
from checks import wait_until
from s3_server import S3Server


class Moto(S3Server):
    def __enter__(self):
        [port] = free_ports(1)
        self.endpoint = f"http://127.0.0.1:{port}"
        self.process = subprocess.Popen([sys.executable, __file__, str(port)], stdin=subprocess.DEVNULL, preexec_fn=die_with_parent)
        wait_until(lambda: self.request("PUT", "/strandline")[0] == 200, "moto to be ready", 120, 0.2)
        return self

    def __exit__(self, *_):
        end_quietly(self.process)


def serve(port):
    # These imports are slow, and only the server process needs them.
    from moto.moto_server.werkzeug_app import create_backend_app
    from werkzeug.serving import make_server

    moto, lock = create_backend_app("s3"), threading.Lock()

    def one_at_a_time(request, respond):
        """Passes only complete requests to moto, one at a time, because moto is not thread-safe."""
        length = int(request.get("CONTENT_LENGTH") or 0)
        body = request["wsgi.input"].read(length)
        if len(body) < length:
            raise ConnectionError("the client closed the connection")
        with lock:
            return list(moto({**request, "wsgi.input": io.BytesIO(body)}, respond))

    logging.getLogger("werkzeug").setLevel(logging.ERROR)
    make_server("127.0.0.1", port, one_at_a_time, threaded=True).serve_forever()


if __name__ == "__main__":
    serve(int(sys.argv[1]))
