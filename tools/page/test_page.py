"""What the page shows of a real cluster."""

import json
import re
import signal
import socket
import subprocess
import tempfile
import time
from pathlib import Path

from playwright.sync_api import expect

from harness import PATIENCE, PROGRAM, PageCase, put


class PageTest(PageCase):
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

    def test_a_broken_file_of_seeds_is_named_until_it_is_mended(self) -> None:
        file = Path(self.enterContext(tempfile.TemporaryDirectory())) / "<b>seeds"
        for flags, headline in [
            ((), "does not reach its cluster"),
            (("--join", self.first.address), "may not know all its seeds"),
        ]:
            self.page.goto(self.start("--http", "127.0.0.1:0", f"--join=file:{file}", *flags).site)
            self.shows("#health", headline)
            self.shows("#advice", str(file))
        file.write_text(self.first.address)
        self.shows("#health", "All 3 members are alive")
        expect(self.page.locator("#advice")).to_be_hidden()

    def test_keys_appear_as_text_and_are_filtered(self) -> None:
        self.page.goto(self.first.site)
        self.shows("#keys", "No key yet")
        self.shows("#replica", "Synchronized; in memory only")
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

    def test_a_name_does_not_reorder_its_tags(self) -> None:
        name = "evil\u202e<b>x</b>"
        self.start("--join", self.first.address, "--name", name, "--tag", "zone=2")
        self.page.goto(self.first.site)
        self.shows("#members", name)
        place = "document.querySelector('#members {}').getBoundingClientRect().{}"
        edges = ", ".join((place.format("bdi", "right"), place.format(".tag", "left")))
        name_ends, tag_begins = self.page.evaluate(f"[{edges}]")
        self.assertLessEqual(name_ends, tag_begins)
