"""Clients that are generated from the OpenAPI description, against a running agent."""

import json
import shutil
import subprocess
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from importlib import import_module
from io import BytesIO
from pathlib import Path
from tempfile import TemporaryDirectory
from threading import Semaphore
from typing import Any

from hosts import PATIENCE, until
from loopback import TOKEN, Agent

# `check` installs the packages of npm into the virtual environment, too.
ENVIRONMENT = Path(sys.prefix)


class PythonClient:
    """Calls the operations of a generated package by name, and tracks the ones not called yet."""

    def __init__(self, package: Path, url: str) -> None:
        files = package.glob("api/*/[!_]*.py")
        self.operations = {
            it.stem: import_module(f"agent.api.{it.parent.name}.{it.stem}") for it in files
        }
        self.unused = set(self.operations)
        self.client = import_module("agent").AuthenticatedClient(url, token=TOKEN, timeout=PATIENCE)

    def __call__(self, name: str, *arguments: str, **options: Any) -> Any:
        if isinstance(options.get("body"), bytes):
            options["body"] = import_module("agent.types").File(BytesIO(options["body"]))
        response = self.operations[name].sync_detailed(*arguments, client=self.client, **options)
        assert response.status_code == 200 and response.parsed is not None, (name, response)
        self.unused.discard(name)
        return response.parsed


class Clients(unittest.TestCase):
    def setUp(self) -> None:
        self.agent = Agent(self, "--expected-size=1", "--name=a", "--tag=placement.cache=1")
        self.folder = Path(self.enterContext(TemporaryDirectory(dir=ENVIRONMENT)))
        self.description = self.agent.ask("GET", "/openapi.json").text
        (self.folder / "api.json").write_text(self.description)

    def execute(self, program: str | Path, arguments: str) -> str:
        line = [program, *arguments.split()]
        result = subprocess.run(line, cwd=self.folder, capture_output=True, text=True)
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)
        return result.stdout + result.stderr

    def test_the_typescript_client_compiles_and_runs(self) -> None:
        tools = ENVIRONMENT / "node_modules/.bin"
        shutil.copy(Path(__file__).with_name("client.mts"), self.folder)
        self.execute(tools / "openapi-typescript", "api.json --output agent.d.ts")
        self.execute(tools / "tsc", "--strict --module nodenext client.mts")
        printed = self.execute("node", f"client.mjs {self.agent.url} {TOKEN}")
        self.assertIn("met on flags/dark false 1\n", printed)

    def test_each_operation_of_the_python_client_works(self) -> None:
        generator = ENVIRONMENT / "bin/openapi-python-client"
        log = self.execute(generator, "generate --path=api.json --meta=none --output-path=agent")
        self.assertNotRegex(log, "Unable to|Cannot parse")
        sys.path.insert(0, str(self.folder))
        call = PythonClient(self.folder / "agent", self.agent.url)
        self.enterContext(call.client)
        self.assertEqual(len(call.operations), self.description.count('"operationId"'))

        self.use_node(call)
        self.use_map(call)
        self.use_gauges(call)
        self.use_queries(call)
        self.use_forgetting(call)
        self.use_streams(call)
        self.assertEqual(call.unused, set())

    def use_node(self, call: PythonClient) -> None:
        for name in ("get_page", "get_liveness", "get_readiness", "get_metrics"):
            self.assertIsInstance(call(name), str)
        self.assertEqual(call("get_description")["openapi"], "3.1.0")
        self.assertEqual(call("get_status").map_.keys, 0)
        self.assertEqual(call("set_tag", "role", body=b"web")["role"], "web")
        self.assertEqual(call("list_tags")["role"], "web")
        self.assertEqual(call("list_members", tag=["role=web"])[0].name, "a")
        self.assertNotIn("role", call("delete_tag", "role"))
        self.assertTrue(call("test_reachability").healthy)
        self.assertEqual(call("get_reachability").members[0].name, "a")
        self.assertEqual(call("get_owners", "key").owners[0].name, "a")

    def use_map(self, call: PythonClient) -> None:
        written = call("put_key", "flags/dark", body=b"\xff", all_=True)
        self.assertEqual((written.writes, written.outcome), (1, "met"))
        backup = call("export_keys")
        self.assertEqual(call("delete_prefix", prefix="flags/").writes, 1)
        self.assertEqual(call("import_keys", body=backup).writes, 1)
        self.assertEqual(call("get_key", "flags/dark").payload.read(), b"\xff")
        (item,) = call("list_keys").items
        self.assertEqual((item.key, item.base64), ("flags/dark", "/w=="))
        self.assertIs(call("list_keys", preview=True).items[0].binary, True)
        self.assertEqual(call("delete_key", "flags/dark").writes, 1)

    def use_gauges(self, call: PythonClient) -> None:
        self.assertEqual(call("set_gauge", "load", body=0.5)["load"], 0.5)
        self.assertEqual(call("list_gauges")["load"], 0.5)
        stats = call("get_stats", "load", by="placement.cache")
        self.assertEqual((stats.total.max_.value, stats.groups[0].tag), (0.5, "1"))
        self.assertNotIn("load", call("delete_gauge", "load"))

    def use_queries(self, call: PythonClient) -> None:
        http = call.client.get_httpx_client()
        with http.stream("GET", "/respond/echo") as stream, ThreadPoolExecutor() as threads:
            asked = threads.submit(call, "query", "echo", body=b"hello")
            events = (json.loads(it[6:]) for it in stream.iter_lines() if it.startswith("data: "))
            query = next(event for event in events if event["event"] == "query")
            call("reply", query["id"], body=query["text"].encode())
            (reply,) = asked.result().replies
        self.assertEqual((reply.name, reply.answer, reply.text), ("a", "value", "hello"))

    def use_forgetting(self, call: PythonClient) -> None:
        crashed = Agent(self, "--name=b", f"--join={self.agent.address}")
        until(lambda: len(call("list_members")) == 2, "b has joined")
        crashed.process.kill()
        until(lambda: any(it.state == "failed" for it in call("list_members")), "b has failed")
        self.assertEqual(call("forget_member", "b")[0].name, "b")
        self.assertEqual(call("forget_failed_members", failed=True), [])

    def use_streams(self, call: PythonClient) -> None:
        """A generated function returns a stream only when it ends, so this stops the agent."""
        expected = {
            "watch_status": '"members"',
            "watch_events": '"listening"',
            "watch_keys": '"end_of_snapshot"',
            "subscribe news": '"hello"',
            "respond version": '"responding"',
        }
        opened = Semaphore(0)
        call.client.get_httpx_client().event_hooks["response"].append(lambda _: opened.release())
        with ThreadPoolExecutor(len(expected)) as threads:
            streams = {request: threads.submit(call, *request.split()) for request in expected}
            try:
                self.assertTrue(all(opened.acquire(timeout=PATIENCE) for _ in streams))
                self.assertEqual(call("publish", "news", body=b"hello", all_=True).subscribers, 1)
                self.assertEqual(call("broadcast", body=b"hello").neighbors, 0)
            finally:
                self.agent.process.terminate()
        for request, stream in streams.items():
            self.assertIn(expected[request], stream.result())
