"""The page never shows old data as current."""

import re
import signal
import subprocess
from urllib.parse import urlsplit

from playwright.sync_api import Route, expect

from harness import PATIENCE, PROGRAM, PageCase, put, set_hidden

RECORD_TRAFFIC = """() => {
    const traffic = document.querySelector("#traffic");
    window.trafficTexts = [];
    const observer = new MutationObserver(() => trafficTexts.push(traffic.textContent));
    observer.observe(traffic, { subtree: true, childList: true, characterData: true });
}"""


class FreshnessTest(PageCase):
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

    def test_the_times_stop_when_the_node_is_killed(self) -> None:
        self.page.goto(self.first.site)
        self.shows("#members", re.compile(r"alive \d+ s"))
        self.shows("#keys", "No key yet")
        expect(self.page.locator("#heard")).to_be_hidden()
        self.first.kill()
        self.shows("#health", "The node does not answer")
        self.assertNotIn("alive", self.page.inner_text("main"))

        places = self.page.locator("#about, main")
        before = places.all_inner_texts()
        self.page.clock.set_system_time(self.page.evaluate("Date.now() / 1000") + 3600)
        self.shows("#heard", "last heard 60 min ago")
        expect(self.page.locator("#heard")).to_be_in_viewport()
        self.assertEqual(places.all_inner_texts(), before)

    def test_a_tab_that_was_hidden_is_not_green_before_the_node_answers(self) -> None:
        self.page.goto(self.first.site)
        self.shows("#health", "Ready, and waiting for others")
        set_hidden(self.page, True)
        self.first.process.send_signal(signal.SIGSTOP)
        set_hidden(self.page, False)
        self.assertNotEqual(self.page.get_attribute("body", "data-health"), "good")
        self.assertIn("last heard", self.page.inner_text("#heard"))
        self.shows("#health", "The node does not answer")
        self.first.process.send_signal(signal.SIGCONT)
        self.shows("#health", "Ready, and waiting for others")
        expect(self.page.locator("#heard")).to_be_hidden()

    def test_a_list_of_keys_that_cannot_be_read_says_how_old_it_is(self) -> None:
        put("flag", b"old")
        self.page.goto(self.first.site)
        self.shows("#keys", "old")
        self.page.route("**/kv?*", lambda route: route.fulfill(status=502))
        put("flag", b"new")
        self.shows("#map .failure", re.compile(r"status 502\. It shows the state of \d+ s ago"))
        self.shows("#health", "A section of this page cannot be updated")

        self.page.unroute("**/kv?*")
        self.shows("#keys", "new")
        expect(self.page.locator("#map .failure")).to_be_hidden()
        self.shows("#health", "Ready, and waiting for others")

    def test_an_old_result_does_not_pass_for_that_of_a_new_test(self) -> None:
        def make_an_hour_older(route: Route) -> None:
            result = route.fetch().json()
            route.fulfill(json=result | {"started": result["started"] - 3_600_000})

        self.start("--join", self.first.address)
        self.page.route("**/reachability", make_an_hour_older)
        self.page.goto(self.first.site)
        self.shows("#health", "All 2 members are alive")
        self.first.test_links()
        self.shows("#conclusion", "all 2 members reach each other")

        self.page.route("**/reachability", lambda route: route.abort())
        self.first.test_links()
        self.shows("#tested .failure", re.compile(r"cannot be updated.* state of \d+ s ago"))
        self.assertRegex(self.page.inner_text("#tested-at"), r"tested 6\d min ago")

        self.page.unroute("**/reachability")
        self.shows("#tested-at", re.compile(r"tested \d+ s ago"))
        expect(self.page.locator("#tested .failure")).to_be_hidden()

    def test_the_traffic_is_measured_anew_after_a_restart(self) -> None:
        join = ("--join", self.first.address)
        node = self.start(*join, "--http", "127.0.0.1:0")
        self.page.goto(node.site)
        self.shows("#health", "All 2 members are alive")
        # The counters must be far higher than those of the next process.
        send = (PROGRAM, "send", "x" * 100_000, "--within=60s", f"--node={node.address}")
        subprocess.run(send, check=True, capture_output=True)
        self.shows("#messages", "2 of 2 nodes")

        node.kill()
        self.shows("#health", "The node does not answer")
        self.page.evaluate(RECORD_TRAFFIC)
        self.start(*join, "--http", urlsplit(node.site).netloc, bind=node.address)
        self.shows("#health", "All 2 members are alive")
        self.shows("#traffic", re.compile(r"^[1-9][\d,]* datagrams? sent"))
        texts = self.page.evaluate("trafficTexts")
        self.assertTrue(texts)
        self.assertEqual([text for text in texts if "-" in text], [])
