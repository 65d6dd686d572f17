"""A node behind nginx, with requests, curl and Node's fetch as its clients."""

import json
import os
import re
import signal
import subprocess
import unittest
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import requests

from hosts import COMMAND, PATIENCE, until
from manual import recipe

TOKEN = "0123456789abcdef"
BEARER = f"Authorization: Bearer {TOKEN}"
TEXT = "Grüße, Å\r\n\x85\u2028\u2029😀"

FETCH = """
const [url, token] = process.argv.slice(1);
const response = await fetch(url, { headers: { authorization: `Bearer ${token}` } });
let text = "";
for await (const part of response.body.pipeThrough(new TextDecoderStream())) {
  if ((text += part).includes("end_of_snapshot")) break;
}
console.log(text.match(/^data: (.*)$/m)[1]);
"""


class Proxied(unittest.TestCase):
    """What holds with the settings of each subclass."""

    url: str
    node_settings: str
    nginx_settings: str

    def setUp(self) -> None:
        self.folder = Path(self.enterContext(TemporaryDirectory()))
        self.environment = {
            "PATH": os.environ["PATH"],
            "RUMORMILL_SOCKETS": f"{self.folder}/sockets",
            "CURL_CA_BUNDLE": f"{self.folder}/tls.crt",
            "NODE_EXTRA_CA_CERTS": f"{self.folder}/tls.crt",
        }
        certify = """openssl req -x509 -newkey ed25519 -nodes -keyout tls.key -out tls.crt
            -subj /CN=test -addext subjectAltName=IP:127.0.0.1,DNS:node.example.org"""
        self.call(*certify.split())
        (self.folder / "ca.crt").symlink_to("tls.crt")
        self.write("http-token", TOKEN)
        self.write("node.toml", self.node_settings)
        self.node = self.start(str(COMMAND), "run", "--config=node.toml", "--expected-size=1")
        self.start_nginx()

        self.client = self.enterContext(requests.Session())
        self.client.trust_env, self.client.verify = False, f"{self.folder}/tls.crt"
        self.client.headers["Authorization"] = f"Bearer {TOKEN}"
        until(lambda: self.ask("GET", "/ready").ok, "the node is ready")

    def start_nginx(self) -> None:
        kinds = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
        paths = " ".join(f"{kind}_temp_path temporary;" for kind in kinds)
        http = f"http {{ access_log off; {paths} {self.nginx_settings} }}"
        self.write("nginx.conf", f"daemon off; master_process off; pid pid; events {{}} {http}")
        self.start("nginx", "-p", str(self.folder), "-e", "stderr", "-c", "nginx.conf")
        until((self.folder / "pid").exists, "nginx listens")

    def write(self, name: str, text: str) -> None:
        (self.folder / name).touch(0o600)
        (self.folder / name).write_text(text.replace("/etc/rumormill", str(self.folder)))

    def start(self, *line: str) -> subprocess.Popen[bytes]:
        with (self.folder / "log").open("ab") as log:
            process = subprocess.Popen(
                line,
                cwd=self.folder,
                env=self.environment,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=log,
            )
        self.enterContext(process)
        self.addCleanup(process.kill)
        return process

    def call(self, *line: str) -> bytes:
        """The output of a program that must succeed."""
        process = self.start(*line)
        output, _ = process.communicate(timeout=PATIENCE)
        self.assertEqual(process.returncode, 0, self.log())
        return output

    def log(self) -> str:
        return (self.folder / "log").read_text()

    def ask(self, method: str, path: str, **options: Any) -> Any:
        response = self.client.request(method, self.url + path, timeout=PATIENCE, **options)
        return self.enterContext(response)

    def anonymous_status(self, path: str) -> int:
        return int(self.ask("GET", path, headers={"Authorization": None}, stream=True).status_code)

    def events(self, path: str) -> Iterator[Any]:
        """The events of a stream, after the one that says that it has begun."""
        lines = self.ask("GET", path, stream=True).iter_lines(decode_unicode=True)
        events = (json.loads(line[6:]) for line in lines if line.startswith("data: "))
        next(events)
        return events

    def test_events_arrive_at_once_and_intact(self) -> None:
        streams = [self.events("/subscribe/orders.*"), self.events("/watch")]
        self.ask("POST", "/publish/orders.eu?all", data=TEXT.encode()).raise_for_status()
        self.ask("PUT", "/kv/order", data=TEXT.encode()).raise_for_status()
        self.assertEqual([next(stream)["text"] for stream in streams], [TEXT, TEXT])
        fetched = self.call("node", "--input-type=module", "-e", FETCH, f"{self.url}/watch", TOKEN)
        self.assertEqual(json.loads(fetched)["text"], TEXT)

    def test_requests_without_a_body_pass(self) -> None:
        for method, path in [("POST", "/query/version"), ("DELETE", "/kv/a")]:
            self.call("curl", "--fail", "--header", BEARER, "--request", method, self.url + path)

    def test_an_export_that_is_cut_fails(self) -> None:
        # More than the buffers on the way hold.
        for key in range(40):
            self.ask("PUT", f"/kv/{key}", data=bytes(1 << 20)).raise_for_status()
        curl = self.start("curl", "--fail", "--header", BEARER, f"{self.url}/export")
        assert curl.stdout
        self.assertEqual(curl.stdout.read(1), b"{")
        self.node.kill()
        curl.communicate(timeout=PATIENCE)
        self.assertNotEqual(curl.returncode, 0)


class Defaults(Proxied):
    url = "http://127.0.0.1"
    node_settings = 'http = "127.0.0.1:8080"\nhttp_token_file = "http-token"'
    nginx_settings = """server { listen 80; location / {
        proxy_pass http://127.0.0.1:8080; proxy_http_version 1.0; } }"""

    def test_a_read_needs_the_token(self) -> None:
        self.assertEqual(self.anonymous_status("/kv"), 401)


class Recipe(Proxied):
    url = "https://127.0.0.1"
    node_settings = recipe("http_require_token")
    nginx_settings = recipe("listen 443")

    def test_only_the_probes_need_no_token(self) -> None:
        for path in ["/", "/metrics", "/kv", "/kv/a", "/export", "/watch", "/subscribe/a"]:
            self.assertEqual(self.anonymous_status(path), 401, path)
        self.assertEqual([self.anonymous_status(it) for it in ["/live", "/ready"]], [200, 200])

    def test_a_browser_reads_under_the_public_name(self) -> None:
        site, resolve = "https://node.example.org", "node.example.org:443:127.0.0.1"
        browser = ["--user", f"any:{TOKEN}", "--header", f"Origin: {site}"]
        self.call("curl", "--fail", "--resolve", resolve, *browser, f"{site}/status")

    def test_a_large_backup_is_restored_with_its_keys(self) -> None:
        for key in ["a//b", "a%2F..%2Fc", "%C3%BC%20%3F"]:
            self.ask("PUT", f"/kv/{key}", data=b"x" * (1 << 20)).raise_for_status()
        backup = self.ask("GET", "/export").content
        keys = [json.loads(line)["key"] for line in backup.splitlines()]
        self.assertEqual(keys, ["a/../c", "a//b", "ü ?"])
        self.assertEqual(self.ask("POST", "/import", data=backup).json()["writes"], 3)

    def test_a_stream_ends_with_its_token(self) -> None:
        watch = self.events("/watch")
        self.write("http-token", TOKEN[::-1])
        self.node.send_signal(signal.SIGHUP)
        self.client.headers["Authorization"] = f"Bearer {TOKEN[::-1]}"
        until(lambda: self.ask("PUT", "/kv/a", data=b"secret").ok, "the new token counts")
        with suppress(requests.exceptions.ChunkedEncodingError):
            self.assertIsNone(next(watch, None))


class HttpsAgent(Recipe):
    node_settings = f'{Recipe.node_settings}http_tls_cert = "tls.crt"\nhttp_tls_key = "tls.key"'
    nginx_settings = re.sub("proxy_pass .*", recipe("proxy_ssl_protocols"), Recipe.nginx_settings)


# Only its subclasses run.
del Proxied
