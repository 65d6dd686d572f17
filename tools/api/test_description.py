"""The responses of an agent against the OpenAPI description that it serves."""

import json
import os
import signal
import subprocess
import sys
import unittest
from pathlib import Path
from tempfile import TemporaryDirectory

import schemathesis

from loopback import TOKEN, cluster

HERE = Path(__file__).resolve().parent

STREAMS = {
    "/events": {"listening", "message", "member", "reach", "end"},
    "/respond/{name}": {"responding", "query", "end"},
    "/subscribe/{pattern}": {"subscribed", "message", "end"},
    "/updates": {None},
    "/watch": {"end_of_snapshot", "put", "delete", "end"},
}
"""The endless responses, for which schemathesis would wait for ever, and the events to expect."""


class Description(unittest.TestCase):
    def test_generated_requests_get_described_responses(self) -> None:
        agent, _ = cluster(self, 2)
        line = [f"{sys.prefix}/bin/schemathesis", f"--config-file={HERE}/schemathesis.toml", "run"]
        line += [f"{agent.url}/openapi.json", f"--header=Authorization: Bearer {TOKEN}"]
        line += [f"--exclude-path={path}" for path in STREAMS]
        hooks = {"PYTHONPATH": str(HERE), "SCHEMATHESIS_HOOKS": "hooks"}
        with TemporaryDirectory() as folder:
            subprocess.run(line, cwd=folder, env=os.environ | hooks, check=True)
        self.assertNotIn("panic", agent.log.read_text())

    def test_streams_have_described_events(self) -> None:
        agent, other = cluster(self, 2)
        schema = schemathesis.openapi.from_dict(agent.ask("GET", "/openapi.json").json())
        streams = {
            path: agent.ask("GET", path.format(name="a", pattern="a"), stream=True)
            for path in STREAMS
        }
        for request in [
            "PUT /kv/a?all&ttl_ms=600000",
            "POST /messages?all",
            "POST /publish/a?all",
            "POST /query/a?within_ms=1000",
            "DELETE /kv/a?all",
        ]:
            other.ask(*request.split(), data=b"\xff").raise_for_status()
        other.process.send_signal(signal.SIGSTOP)
        os.waitpid(other.process.pid, os.WUNTRACED)
        unconfirmed = agent.ask("POST", "/messages?all&within_ms=200", data="frozen")
        other.process.send_signal(signal.SIGCONT)
        self.assertEqual(unconfirmed.status_code, 504)
        schema["/messages"]["POST"].validate_response(unconfirmed)
        for it in (other, agent):
            it.process.terminate()
            it.process.wait()

        for path, response in streams.items():
            lines = [line for line in response.text.splitlines() if line.startswith("data: ")]
            self.assertEqual({json.loads(line[6:]).get("event") for line in lines}, STREAMS[path])
            schema[path]["GET"].validate_response(response)
