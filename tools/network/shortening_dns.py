"""A DNS server on 127.0.0.1:8600 that shortens its answers over UDP silently, as Consul does.

    shortening_dns.py [--udp-only] [--failing PORT] PORT...

Any name has an SRV record for each port, with a target at 127.0.0.1. An answer over UDP has
only the first two, and does not set the flag TC. The target of `--failing` gets SERVFAIL.
"""

import argparse
import struct
import sys
from socketserver import DatagramRequestHandler, StreamRequestHandler, ThreadingTCPServer, UDPServer
from threading import Thread

ADDRESS = ("127.0.0.1", 8600)
HEADER = struct.Struct("!2s5H")
A, SRV = 1, 33
AUTHORITATIVE_ANSWER, SERVFAIL = 0x8580, 2

parser = argparse.ArgumentParser()
parser.add_argument("--udp-only", action="store_true")
parser.add_argument("--failing", type=int, default=0)
parser.add_argument("ports", type=int, nargs="+")
arguments = parser.parse_args()


def target(port: int) -> bytes:
    labels = (f"n{port}".encode(), b"shop", b"test", b"")
    return b"".join(bytes([len(label)]) + label for label in labels)


def record(kind: int, data: bytes) -> bytes:
    """A record for the name in the question."""
    return b"\xc0\x0c" + struct.pack("!HHIH", kind, 1, 0, len(data)) + data


def answer(query: bytes, ports: list[int]) -> bytes:
    name_end = query.index(b"\0", HEADER.size) + 1
    (kind,) = struct.unpack_from("!H", query, name_end)
    flags = AUTHORITATIVE_ANSWER
    records = []
    if kind == SRV:
        records = [record(SRV, struct.pack("!3H", 0, 0, port) + target(port)) for port in ports]
    elif query[HEADER.size : name_end].lower() == target(arguments.failing):
        flags |= SERVFAIL
    elif kind == A:
        records = [record(A, bytes([127, 0, 0, 1]))]
    question = query[HEADER.size : name_end + 4]
    return HEADER.pack(query[:2], flags, 1, len(records), 0, 0) + question + b"".join(records)


class OverUdp(DatagramRequestHandler):
    def handle(self) -> None:
        self.wfile.write(answer(self.rfile.read(), arguments.ports[:2]))


class OverTcp(StreamRequestHandler):
    def handle(self) -> None:
        while length := self.rfile.read(2):
            reply = answer(self.rfile.read(int.from_bytes(length)), arguments.ports)
            self.wfile.write(len(reply).to_bytes(2) + reply)


if not arguments.udp_only:
    ThreadingTCPServer.allow_reuse_address = True
    Thread(target=ThreadingTCPServer(ADDRESS, OverTcp).serve_forever).start()
with UDPServer(ADDRESS, OverUdp) as server:
    print("the shortening server listens", file=sys.stderr, flush=True)
    server.serve_forever()
