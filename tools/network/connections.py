"""Holds idle connections to a node of a test: connections.py ADDRESS KIND COUNT FOLDER

Each of the kind `member` has carried a long datagram, a `client` has only identified itself, and a
`silent` one has sent nothing. The first two use TLS if the folder has a certificate.
"""

import signal
import socket
import ssl
import sys
from pathlib import Path


def greeting(kind: str, number: int) -> bytes:
    """The first bytes of a connection. Each number claims another address."""
    if kind == "client":
        return b"rt\x01\x00" + socket.inet_pton(socket.AF_INET6, "100::1") + number.to_bytes(2)
    # The node drops a datagram from the unspecified address, and dials nobody.
    return b"rt\x01\x00" + number.to_bytes(18) + (16_000).to_bytes(2) + bytes(16_000)


def connect(address: str, kind: str, number: int, folder: Path) -> socket.socket:
    host, port = address.split(":")
    stream = socket.create_connection((host, int(port)))
    if kind == "silent":
        return stream
    if (folder / "node.crt").exists():
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(folder / "ca.crt")
        context.load_cert_chain(folder / "node.crt", folder / "node.key")
        stream = context.wrap_socket(stream, server_hostname="gossip.example")
    stream.sendall(greeting(kind, number))
    stream.recv(22)
    return stream


if __name__ == "__main__":
    _, address, kind, count, folder = sys.argv
    streams = [connect(address, kind, number, Path(folder)) for number in range(int(count))]
    if kind == "member":
        # A heartbeat shows that the node has read the datagram.
        streams[-1].recv(2)
    print("open", flush=True)
    signal.pause()
