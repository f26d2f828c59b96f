"""A proxy on loopback that delays and counts GET requests, and counts and limits the bytes of all responses."""

import contextlib
import fcntl
import os
import re
import socket
import tempfile
import threading
import time

PIECE_BYTES = 256 << 10
# The link may catch up this much after its threads were not scheduled.
BURST_S = 0.02
RANGED_GET = re.compile(rb"GET (\S+) .*?\r\nrange: bytes=(\d+)-(\d+)\r\n.*?\r\n$", re.IGNORECASE | re.DOTALL)
PARTIAL_CONTENT = ("HTTP/1.1 206 Partial Content\r\nContent-Range: bytes {}-{}/{}\r\nContent-Length: {}\r\n"
                   'ETag: "copy"\r\nLast-Modified: Thu, 01 Jan 2026 00:00:00 GMT\r\n\r\n')


class Link:
    def __init__(self, port):
        self.port, self.bytes_per_s, self.latency_s = port, float("inf"), 0.0
        self.piece_bytes, self.copies, self.gets_from_copies = PIECE_BYTES, {}, 0
        self.lock, self.free_at, self.response_bytes, self.gets = threading.Lock(), 0, 0, 0
        self.listener = socket.create_server(("127.0.0.1", 0), backlog=1024)
        # The pacing of BBR doubles the processor time of a large response.
        self.listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, b"reno")
        self.endpoint = f"http://127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def keep_copy(self, path, data):
        """Answers ranged GETs of this object from a file. That takes far less processor time than an S3 server does."""
        self.copies[path.encode()] = file = tempfile.TemporaryFile()
        file.write(data)
        file.flush()

    def serve_file(self, path, file):
        """Like `keep_copy`, for an object that a file has already."""
        self.copies[path.encode()] = open(file, "rb", buffering=0)

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        for file in self.copies.values():
            file.close()

    def accept(self):
        # `close` ends this with an error.
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()

    def serve(self, client):
        with client, socket.create_connection(("127.0.0.1", self.port)) as server:
            for side in (client, server):
                side.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            responses = threading.Thread(target=self.respond, args=(server, client), daemon=True)
            responses.start()
            with contextlib.suppress(OSError):
                while data := client.recv(PIECE_BYTES):
                    if data.startswith(b"GET /"):
                        with self.lock:
                            self.gets += 1
                        time.sleep(self.latency_s)
                    if (get := RANGED_GET.match(data)) and get[1] in self.copies:
                        self.send_copy(client, self.copies[get[1]], int(get[2]), int(get[3]))
                    else:
                        server.sendall(data)
            with contextlib.suppress(OSError):
                server.shutdown(socket.SHUT_RDWR)
            responses.join()

    def wait_for_turn(self, size):
        with self.lock:
            self.response_bytes += size
            now = time.monotonic()
            self.free_at = due = max(self.free_at, now - BURST_S) + size / self.bytes_per_s
        if due > now:
            time.sleep(due - now)

    def send_copy(self, client, file, first, last):
        self.gets_from_copies += 1
        total = os.fstat(file.fileno()).st_size
        end = min(last + 1, total)
        client.sendall(PARTIAL_CONTENT.format(first, end - 1, total, end - first).encode())
        while first < end:
            size = os.sendfile(client.fileno(), file.fileno(), first, min(self.piece_bytes, end - first))
            first += size
            self.wait_for_turn(size)

    def respond(self, server, client):
        """Moves the responses through a pipe, which avoids copying them."""
        out, into = os.pipe()
        with contextlib.suppress(OSError):
            fcntl.fcntl(into, fcntl.F_SETPIPE_SZ, PIECE_BYTES)
            while size := os.splice(server.fileno(), into, self.piece_bytes):
                self.wait_for_turn(size)
                while size:
                    size -= os.splice(out, client.fileno(), size)
            client.shutdown(socket.SHUT_WR)
        os.close(out)
        os.close(into)
