"""Drives the page of a real cluster in Chromium.

test_page.py, after `cargo build`; RUMORMILL names another program.
"""

import json
import os
import re
import signal
import socket
import subprocess
import tempfile
import time
import unittest
from pathlib import Path
from typing import IO

from playwright.sync_api import Page, Route, expect

from browser import chromium

PROGRAM = os.environ.get("RUMORMILL", str(Path(__file__).parents[2] / "target/debug/rumormill"))

# Far longer than anything should take, in milliseconds.
PATIENCE = 60_000

TOKEN = "0123456789abcdef"


class Node:
    """A running node. Its other lines are read when it ends."""

    def __init__(self, *arguments: str) -> None:
        periods = ("--gossip-interval", "50ms", "--probe-interval", "200ms")
        command = (PROGRAM, "run", "--bind", "127.0.0.1:0", *periods, *arguments)
        pipe, nowhere = subprocess.PIPE, subprocess.DEVNULL
        self.process = subprocess.Popen(
            command, stdin=pipe, stdout=nowhere, stderr=pipe, text=True
        )
        lines = self.process.stderr
        assert lines
        self.site = find(lines, r"serving (http://\S+)") if "--http" in command else ""
        self.address = find(lines, r"listening on ([^;]+)")

    def kill(self) -> None:
        self.process.kill()
        self.process.communicate()


def find(lines: IO[str], pattern: str) -> str:
    for line in lines:
        if found := re.search(pattern, line):
            return found[1]
    raise AssertionError(f"no line with {pattern!r}")


def put(key: str, value: bytes) -> None:
    subprocess.run((PROGRAM, "kv", "put", key), input=value, check=True, capture_output=True)


def set_hidden(page: Page, is_hidden: bool) -> None:
    """Imitates a switch of tabs, since Playwright keeps all pages visible."""
    script = """value => {
        Object.defineProperty(document, "hidden", { value, configurable: true });
        document.dispatchEvent(new Event("visibilitychange"));
    }"""
    page.evaluate(script, is_hidden)


class PageTest(unittest.TestCase):
    def setUp(self) -> None:
        sockets = self.enterContext(tempfile.TemporaryDirectory())
        os.environ["RUMORMILL_SOCKETS"] = sockets
        self.first = self.start("--http", "127.0.0.1:0")
        self.page: Page = self.enterContext(chromium()).new_context().new_page()
        self.page.set_default_timeout(PATIENCE)
        self.errors: list[str] = []
        self.page.on("pageerror", lambda error: self.errors.append(str(error)))
        self.page.on("console", lambda line: self.errors.append(line.text))

    def start(self, *arguments: str) -> Node:
        node = Node(*arguments)
        self.addCleanup(node.kill)
        return node

    def shows(self, place: str, text: str | re.Pattern[str]) -> None:
        expect(self.page.locator(place)).to_contain_text(text, timeout=PATIENCE)

    def test_members_messages_and_failures_appear(self) -> None:
        self.page.goto(self.first.site)
        self.shows("#health", "Ready, and waiting for others")

        join = ("--join", self.first.address)
        others = [self.start(*join), self.start(*join)]
        self.shows("#health", "All 3 members are alive")
        for node in others:
            self.shows("#members", node.address)
        expect(self.page.locator("#overlay line")).to_have_count(2)

        # Markup in a message is text.
        text = "<img src=x onerror=alert(1)> & <b>bold</b>"
        send = (PROGRAM, "send", text, "--node", others[0].address)
        subprocess.run(send, check=True, capture_output=True)
        self.shows("#messages", text)
        self.shows("#messages", "from " + others[0].address)
        self.assertEqual(self.page.locator("#messages img, #messages p b").count(), 0)
        # Without a confirmation, a member that gets the message from another one is not asked.
        send = (PROGRAM, "send", "to all", "--within=60s", f"--node={self.first.address}")
        subprocess.run(send, check=True, capture_output=True)
        self.shows("#messages li >> nth=0", "3 of 3 nodes")
        mark = self.page.locator("#messages li >> nth=0").locator(".bar b")
        expect(mark).to_have_attribute("title", "expected 3 by now", timeout=PATIENCE)

        others[1].kill()
        self.shows("#health", "1 member has failed")
        self.shows("#advice", re.compile("firewalls first.*members forget"))
        self.shows("#members .failed", others[1].address)
        self.page.clock.set_system_time(time.time() + 3600)
        self.shows("#members .failed", " min")
        self.shows("#health", "1 member has failed")
        self.assertEqual(self.errors, [])

        self.first.kill()
        self.shows("#health", "The node does not answer")

    def test_the_links_are_tested_only_on_request_with_the_token(self) -> None:
        token = self.enterContext(tempfile.NamedTemporaryFile("w"))
        token.write(TOKEN)
        token.flush()
        flags = ("--http", "127.0.0.1:0", "--http-token-file", token.name)
        node = self.start("--join", self.first.address, *flags)
        self.page.goto(node.site.replace("//", f"//any:{TOKEN}@"))
        self.shows("#health", "All 2 members are alive")
        self.page.click("#test")
        self.shows("#refusal", "Enter the token")
        self.shows("#tested-at", "not tested yet")

        self.page.fill("#token", TOKEN)
        self.page.press("#token", "Enter")
        self.shows("#conclusion", "all 2 members reach each other")
        expect(self.page.locator("#matrix .good")).to_have_count(2)

    def test_the_headline_warns_while_a_failed_test_is_shown(self) -> None:
        self.start("--join", self.first.address)
        self.page.goto(self.first.site)
        self.shows("#health", "All 2 members are alive")
        test = (PROGRAM, "reachability", f"--node={self.first.address}")

        def block_a_link(route: Route) -> None:
            blocked = {"healthy": False, "conclusion": ["nothing from b reaches c"]}
            route.fulfill(json=route.fetch().json() | blocked)

        self.page.route("**/reachability", block_a_link)
        subprocess.run(test, check=True, capture_output=True)
        self.shows("#health", "The latest test of the links has failed")
        self.shows("#advice", "nothing from b reaches c")
        expect(self.page.locator("body")).to_have_attribute("data-health", "warn")

        self.page.unroute("**/reachability")
        subprocess.run(test, check=True, capture_output=True)
        self.shows("#health", "All 2 members are alive")

    def test_a_node_that_misses_members_points_to_the_firewall(self) -> None:
        closed = self.enterContext(socket.socket(type=socket.SOCK_DGRAM))
        closed.bind(("127.0.0.1", 0))
        for flag, headline in [
            (f"--join=127.0.0.1:{closed.getsockname()[1]}", "does not reach its cluster"),
            ("--expected-size=3", "misses expected members"),
        ]:
            self.page.goto(self.start("--http", "127.0.0.1:0", flag).site)
            self.shows("#health", headline)
            self.shows("#advice", "check firewalls")

    def test_keys_appear_as_text_and_are_filtered(self) -> None:
        self.page.goto(self.first.site)
        self.shows("#keys", "No key yet")
        self.shows("#replica", "Synchronised; in memory only")
        markup = "<b>bold</b> <img>"
        keys = [markup, *(f"key {number}" for number in range(150))]
        lines = [json.dumps({"key": key, "text": key}) for key in keys]
        command = (PROGRAM, "kv", "import")
        subprocess.run(command, input="\n".join(lines), text=True, check=True, capture_output=True)
        self.shows("#usage", "151 keys")
        self.shows("#keys", "and more")
        self.shows("#keys", markup + markup)
        expect(self.page.locator("#keys .key")).to_have_count(100)
        self.page.fill("#prefix", "key 14")
        expect(self.page.locator("#keys li")).to_have_count(11, timeout=PATIENCE)
        self.assertEqual(self.errors, [])

    def test_a_selection_survives_updates(self) -> None:
        put("z", b"selected")
        self.page.goto(self.first.site)
        texts = {"#members code": self.first.address, "#keys :text('selected')": "selected"}
        for number, (place, text) in enumerate(texts.items()):
            self.page.locator(place).select_text()
            put(f"earlier {number}", b"")
            self.shows("#keys", f"earlier {number}")
            self.assertEqual(self.page.evaluate("getSelection().toString()"), text)

    def test_a_selection_survives_when_its_row_moves(self) -> None:
        other = self.start("--join", self.first.address)
        self.page.goto(self.first.site)
        self.shows("#health", "All 2 members are alive")
        self.page.locator("#members code", has_text=other.address).select_text()
        other.process.send_signal(signal.SIGSTOP)
        self.shows("#members .failed:first-child", other.address)
        other.process.send_signal(signal.SIGCONT)
        self.shows("#health", "All 2 members are alive")
        other.process.terminate()
        self.shows("#members .left:last-child", other.address)
        self.assertEqual(self.page.evaluate("getSelection().toString()"), other.address)

    def test_a_key_opens_to_show_its_whole_value(self) -> None:
        text = "<b>line</b>\n" * 500 + "end"
        self.page.goto(self.first.site)
        for key in ("..", "a/b?c#d +%", "reversed\u202e"):
            put(key, text.encode())
            row = self.page.locator(f'#keys [data-id="{key}"]')
            row.get_by_role("button").click()
            self.assertEqual(row.locator("pre").text_content(), text)
            expect(row.locator(".tag")).to_have_count(0)
            put(key, b"\xff\x00A")
            self.shows("#keys pre", "ff 00 41")
            expect(row.locator(".tag")).to_have_text("binary")
            row.get_by_role("button").click()
            expect(row.locator("pre")).to_have_count(0, timeout=PATIENCE)
        self.assertEqual(self.errors, [])

    def test_hidden_tabs_leave_their_connections_to_others(self) -> None:
        for tab in [self.page, *(self.page.context.new_page() for _ in range(7))]:
            tab.goto(self.first.site, timeout=PATIENCE)
            expect(tab.locator("#keys")).to_contain_text("No key yet", timeout=PATIENCE)
            set_hidden(tab, True)
        put("meanwhile", b"")
        set_hidden(self.page, False)
        self.shows("#keys", "meanwhile")
        self.assertEqual(self.errors, [])

        # The title of a hidden tab still follows the health.
        expect(tab).to_have_title("✓ rumormill")
        self.first.kill()
        expect(tab).to_have_title("✕ rumormill", timeout=PATIENCE)

    def test_gauges_appear_as_text_and_vanish(self) -> None:
        self.page.goto(self.first.site)
        self.shows("#gauges", "No gauge yet")
        # A name has no `>`, which is a wildcard.
        name = "<img/src=x&amp;"
        subprocess.run((PROGRAM, "gauge", "set", name, "-1234.5"), check=True)
        self.shows("#gauges", name + "-1,234.5")
        subprocess.run((PROGRAM, "gauge", "delete", name), check=True)
        self.shows("#gauges", "No gauge yet")
        subprocess.run((PROGRAM, "publish", "a", "b"), check=True, capture_output=True)
        self.shows("#services", "1messages published")
        self.assertEqual(self.errors, [])

    def test_a_slow_subscriber_is_named(self) -> None:
        config = self.enterContext(tempfile.NamedTemporaryFile("w", suffix=".toml"))
        config.write("insecure = true\n")
        config.write("[[handler]]\ntopic = 'jobs'\ntimeout = '1s'\ncommand = ['sleep', '2']\n")
        config.flush()
        self.start("--join", self.first.address, "--name", "slow", "--config", config.name)
        self.page.goto(self.first.site)
        self.shows("#health", "All 2 members are alive")
        lines = self.enterContext(subprocess.Popen(("yes", "x" * 9000), stdout=subprocess.PIPE))
        command = (PROGRAM, "publish", "jobs", "--lines", "--node", self.first.address)
        publisher = self.enterContext(subprocess.Popen(command, stdin=lines.stdout))
        self.addCleanup(publisher.kill)
        self.shows("#health", re.compile("Messages are held back by .slow."))
        self.shows("#members", "holds back messages")
        self.assertEqual(self.errors, [])

    def test_a_node_that_hangs_is_not_shown_as_well(self) -> None:
        self.page.goto(self.first.site)
        self.shows("#about", "not encrypted")
        self.first.process.send_signal(signal.SIGSTOP)
        self.shows("#health", "The node does not answer")
        self.first.process.send_signal(signal.SIGCONT)
        self.shows("#health", "Ready, and waiting for others")

    def test_the_page_reconnects_after_an_error_of_a_proxy(self) -> None:
        self.page.route("**/updates", lambda route: route.fulfill(status=502))
        with self.page.expect_response(lambda response: response.status == 502):
            self.page.goto(self.first.site)
        self.shows("#health", "The node does not answer")
        self.page.unroute("**/updates")
        self.shows("#health", "Ready, and waiting for others")

    def test_a_name_does_not_reorder_its_tags(self) -> None:
        name = "evil\u202e<b>x</b>"
        self.start("--join", self.first.address, "--name", name, "--tag", "zone=2")
        self.page.goto(self.first.site)
        self.shows("#members", name)
        place = "document.querySelector('#members {}').getBoundingClientRect().{}"
        edges = ", ".join((place.format("bdi", "right"), place.format(".tag", "left")))
        name_ends, tag_begins = self.page.evaluate(f"[{edges}]")
        self.assertLessEqual(name_ends, tag_begins)


if __name__ == "__main__":
    unittest.main()
