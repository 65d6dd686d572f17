#!/usr/bin/env python3
"""Runs the Cortex-M4 example under QEMU, and bridges its datagrams to the loopback."""

import argparse
import signal
import socket
import struct
import sys
from pathlib import Path
from select import select
from subprocess import PIPE, Popen
from typing import IO

HEADER = struct.Struct("!4sHH")
"""An IPv4 address, a port and a length; see `link.rs` of the example."""

MTU = 1280


def bridge(requests: IO[bytes], replies: IO[bytes], udp: socket.socket) -> None:
    """Returns when QEMU has exited."""
    while len(header := requests.read(HEADER.size)) == HEADER.size:
        ip, port, length = HEADER.unpack(header)
        if length:
            udp.sendto(requests.read(length), (socket.inet_ntoa(ip), port))
        elif select([udp], [], [], max(port, 1) / 1000)[0]:
            datagram, (ip, port) = udp.recvfrom(MTU)
            replies.write(HEADER.pack(socket.inet_aton(ip), port, len(datagram)) + datagram)
        else:
            replies.write(bytes(HEADER.size))
        replies.flush()


def emulate(firmware: Path, seed: str, flash: Path) -> int:
    """Returns the exit code of the firmware."""
    udp = socket.socket(type=socket.SOCK_DGRAM)
    udp.bind(("127.0.0.1", 0))
    (flash / "address").write_text(f"127.0.0.1:{udp.getsockname()[1]}")
    (flash / "seed").write_text(seed)

    flags = "-machine mps2-an386 -nodefaults -display none -semihosting"
    command = ["qemu-system-arm", *flags.split(), "-kernel", str(firmware.resolve())]
    with Popen(command, cwd=flash, stdin=PIPE, stdout=PIPE) as qemu:
        assert qemu.stdin and qemu.stdout
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, lambda *_: sys.exit(1))
        try:
            bridge(qemu.stdout, qemu.stdin, udp)
            return qemu.wait()
        finally:
            qemu.kill()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("firmware", type=Path)
    parser.add_argument("seed", help="a member on the loopback, such as 127.0.0.1:7101")
    parser.add_argument("flash", type=Path, help="the device's storage: a folder with group.key")
    arguments = parser.parse_args()
    if not (arguments.flash / "group.key").is_file():
        parser.error(f"{arguments.flash} has no group.key; copy the cluster's key there")
    sys.exit(emulate(arguments.firmware, arguments.seed, arguments.flash))
