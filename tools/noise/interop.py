"""Plays the seed of a node, with the package `noiseprotocol` and docs/reference/formats.md.

It responds to the node's key exchange, then renews the session as the initiator.
"""

import hmac
import os
import socket
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from typing import Any

from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from noise.connection import NoiseConnection

SEALED, HELLO, CHALLENGE, INITIATION, RESPONSE = (bytes([kind]) for kind in (0, 1, 2, 7, 8))
PREFIX = b"rs\x03"
FRAME = b"rm\x03\x09rumormill"
OFFERS_NOISE = 4
INITIATOR, RESPONDER = b"\0\0\0\0", b"\1\0\0\0"


def mac(key: bytes, message: bytes) -> bytes:
    return hmac.digest(key, message, "sha256")


KEY = os.urandom(32)
KEY_ID = mac(KEY, b"id")[:4]
BOUND = mac(KEY, b"label" + b"rumormill")


@dataclass
class Link:
    udp: socket.socket

    def send(self, kind: bytes, body: bytes) -> None:
        self.udp.send(PREFIX + kind + body)

    def send_signed(self, kind: bytes, fields: bytes) -> None:
        self.send(kind, KEY_ID + fields + mac(BOUND, kind + fields))

    def receive(self, start: bytes) -> bytes:
        """The rest of the next datagram that has these bytes after its prefix."""
        late = time.monotonic() + 30
        while time.monotonic() < late:
            datagram, source = self.udp.recvfrom(2000)
            if datagram.startswith(PREFIX + start):
                self.udp.connect(source)
                return datagram.removeprefix(PREFIX + start)
        raise TimeoutError(f"no datagram begins with {start.hex()}")

    def expect_frame(self, cipher: Any, session: bytes, sender: bytes) -> None:
        rest = self.receive(SEALED + session)
        number = rest[:8]
        frame = cipher.decrypt(sender + number, rest[8:], PREFIX + SEALED + session + number)
        assert frame.startswith(FRAME), frame


def begin(cookie: bytes, side: bytes) -> Any:
    noise = NoiseConnection.from_name(b"Noise_NNpsk0_25519_AESGCM_SHA256")
    (noise.set_as_initiator if side == INITIATOR else noise.set_as_responder)()
    noise.set_psks(mac(BOUND, b"noise"))
    noise.set_prologue(PREFIX + INITIATION + KEY_ID + cookie)
    noise.start_handshake()
    return noise


def respond(link: Link) -> None:
    hello = link.receive(HELLO + KEY_ID)
    assert hello[18] & OFFERS_NOISE
    cookie = b"\x80" + os.urandom(15)
    link.send_signed(CHALLENGE, hello[:16] + cookie)
    noise, session = begin(cookie, RESPONDER), cookie[-4:]
    first = link.receive(INITIATION + KEY_ID + cookie)
    noise.read_message(first)
    second = bytes(noise.write_message())
    link.send(RESPONSE, session + second + mac(BOUND, RESPONSE + first + second)[:16])
    link.expect_frame(AESGCM(noise.noise_protocol.cipher_state_decrypt.k), session, INITIATOR)


def initiate(link: Link) -> None:
    token = os.urandom(16)
    link.send_signed(HELLO, token + bytes([0, 0, OFFERS_NOISE]) + bytes(13))
    cookie = link.receive(CHALLENGE + KEY_ID + token)[:16]
    noise, session = begin(cookie, INITIATOR), cookie[-4:]
    first = bytes(noise.write_message())
    link.send(INITIATION, KEY_ID + cookie + first)
    response = link.receive(RESPONSE + session)
    assert response[48:] == mac(BOUND, RESPONSE + first + response[:48])[:16]
    noise.read_message(response[:48])
    # The node sends in the new session only after it has decrypted this.
    cipher, number = AESGCM(noise.noise_protocol.cipher_state_encrypt.k), bytes(8)
    sealed = cipher.encrypt(INITIATOR + number, FRAME, PREFIX + SEALED + session + number)
    link.send(SEALED, session + number + sealed)
    link.expect_frame(cipher, session, RESPONDER)


def main(command: str) -> None:
    with socket.socket(type=socket.SOCK_DGRAM) as udp, tempfile.TemporaryDirectory() as sockets:
        udp.bind(("127.0.0.1", 0))
        udp.settimeout(30)
        seed = f"--join=127.0.0.1:{udp.getsockname()[1]}"
        line = [command, "run", "--bind=127.0.0.1:0", "--forward-secrecy=require", seed]
        variables = {"RUMORMILL_KEY": KEY.hex(), "RUMORMILL_SOCKETS": sockets}
        with subprocess.Popen(line, stdin=subprocess.PIPE, env=variables) as node:
            try:
                respond(Link(udp))
                initiate(Link(udp))
            finally:
                node.kill()
    print("the node agrees with noiseprotocol, as the initiator and as the responder")


if __name__ == "__main__":
    main(sys.argv[1])
