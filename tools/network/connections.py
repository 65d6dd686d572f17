"""Holds idle connections to a node of a test: connections.py ADDRESS KIND COUNT FOLDER

Each of the kind `member` has carried a long datagram, a `client` has only identified itself, and a
`silent` one has sent nothing. The first two use TLS if the folder has a certificate.
"""

import signal
import socket
import ssl
import sys
from pathlib import Path

GREETINGS = {
    # The node drops a datagram from the unspecified address, and dials nobody.
    "member": b"rt\x01\x00" + bytes(18) + (16_000).to_bytes(2) + bytes(16_000),
    "client": b"rt\x01\x00" + socket.inet_pton(socket.AF_INET6, "100::1") + (1).to_bytes(2),
}


def connect(address: str, kind: str, folder: Path) -> socket.socket:
    host, port = address.split(":")
    stream = socket.create_connection((host, int(port)))
    if kind == "silent":
        return stream
    if (folder / "node.crt").exists():
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(folder / "ca.crt")
        context.load_cert_chain(folder / "node.crt", folder / "node.key")
        stream = context.wrap_socket(stream, server_hostname="gossip.example")
    stream.sendall(GREETINGS[kind])
    stream.recv(22)
    return stream


if __name__ == "__main__":
    _, address, kind, count, folder = sys.argv
    streams = [connect(address, kind, Path(folder)) for _ in range(int(count))]
    if kind == "member":
        # A heartbeat shows that the node has read the datagram.
        streams[-1].recv(2)
    print("open", flush=True)
    signal.pause()
