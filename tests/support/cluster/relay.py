"""A relay on loopback that makes a link as slow as a long distance or a narrow line does."""

import contextlib
import queue
import socket
import threading
import time

from kvcluster import HOST

PIECE_BYTES = 256 * 1024
# In one direction of a connection. Beyond them the sender waits.
PIECES_MAX = 4096


class DelayingRelay:
    """Passes the connections to one port on to another. Bytes take `delay_s` in each direction.

    `bytes_per_s` limits each direction of each connection. `passed` counts the bytes of all."""

    def __init__(self, port, target_port, delay_s, bytes_per_s=None):
        self.target_port, self.delay_s, self.bytes_per_s = target_port, delay_s, bytes_per_s
        self.passed, self.counting = 0, threading.Lock()
        self.listener = socket.create_server((HOST, port))
        threading.Thread(target=self.accept, daemon=True).start()

    def close(self):
        """Accepts no more connections. An open one ends when one of its sides does."""
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                near, _ = self.listener.accept()
                threading.Thread(target=self.serve, args=(near,), daemon=True).start()

    def serve(self, near):
        with near, contextlib.suppress(OSError), \
                socket.create_connection((HOST, self.target_port)) as far:
            threads = []
            for source, sink in (near, far), (far, near):
                sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                pieces = queue.Queue(PIECES_MAX)
                threads += [threading.Thread(target=work, args=(end, pieces), daemon=True)
                            for work, end in ((self.receive, source), (self.send, sink))]
            for thread in threads:
                thread.start()
            for thread in threads:
                thread.join()

    def receive(self, source, pieces):
        with contextlib.suppress(OSError):
            while piece := source.recv(PIECE_BYTES):
                with self.counting:
                    self.passed += len(piece)
                if self.bytes_per_s:
                    time.sleep(len(piece) / self.bytes_per_s)
                pieces.put((time.monotonic() + self.delay_s, piece))
        pieces.put(None)

    @staticmethod
    def send(sink, pieces):
        for due, piece in iter(pieces.get, None):
            time.sleep(max(0, due - time.monotonic()))
            # The other direction notices a closed sink, and ends the source.
            with contextlib.suppress(OSError):
                sink.sendall(piece)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)
