"""The test of the links on the page."""

import subprocess
from concurrent.futures import ThreadPoolExecutor

from playwright.sync_api import Route, expect

from harness import PATIENCE, PHONE, PROGRAM, TOKEN, Node, PageCase


class LinksTest(PageCase):
    def test_the_links_are_tested_only_on_request_with_the_token(self) -> None:
        node, _ = self.start_with_token()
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

    def test_a_collision_with_another_test_is_no_failure(self) -> None:
        nodes = [self.first, self.start("--join", self.first.address, "--http", "127.0.0.1:0")]
        for node in nodes:
            self.page.goto(node.site)
            self.shows("#health", "All 2 members are alive")
        with ThreadPoolExecutor() as pool:
            results = list(pool.map(Node.test_links, nodes))
        collided = [node for node, it in zip(nodes, results, strict=True) if it["untested"]]
        self.assertTrue(collided, results)
        for node in collided:
            self.page.goto(node.site)
            self.shows("#conclusion", "another test is running")
            self.assertEqual(self.page.inner_text("#health"), "All 2 members are alive")
            self.assertEqual(self.page.locator("#conclusion.warn").count(), 0)

    def test_advice_stands_once_and_without_backticks(self) -> None:
        join = ("--join", self.first.address)
        others = [self.start(*join), self.start(*join)]
        self.page.goto(self.first.site)
        self.shows("#health", "All 3 members are alive")
        others[0].kill()
        self.shows("#health", "1 member has failed")
        self.first.test_links()
        self.shows("#health", "1 member has failed. The latest test of the links has failed")
        self.assert_stands_once("members forget --failed")
        expect(self.page.locator("#conclusion code")).to_have_text(
            "rumormill members forget --failed"
        )

    def test_advice_on_missing_members_stands_once(self) -> None:
        node = self.start("--http", "127.0.0.1:0", "--expected-size=3")
        self.page.goto(node.site)
        self.shows("#health", "misses expected members")
        fault, advice = node.test_links()["incomplete"].split("; ", 1)
        self.shows("#conclusion", fault)
        self.assert_stands_once(advice)

    def assert_stands_once(self, advice: str) -> None:
        text = self.page.inner_text("body")
        self.assertEqual(text.count(advice), 1, text)
        self.assertNotIn("`", text)

    def test_long_names_leave_room_for_the_cells_on_a_phone(self) -> None:
        hosts = ["33-201", "33-20", "7-15"]
        names = [f"ip-10-120-{host}.eu-central-1.compute.internal" for host in hosts]
        for name in names:
            self.start("--join", self.first.address, "--name", name)
        self.page.set_viewport_size({"width": PHONE, "height": 800})
        self.page.goto(self.first.site)
        self.shows("#health", "All 4 members are alive")
        self.first.test_links()
        expect(self.page.locator("#matrix td")).to_have_count(16, timeout=PATIENCE)

        overflow = "element => element.scrollWidth - element.clientWidth"
        for place in ("html", "#matrix"):
            self.assertEqual(self.page.locator(place).evaluate(overflow), 0, place)
        for host, name in zip(hosts, names, strict=True):
            label = f"…{host}…"
            expect(self.page.locator(f'#matrix th[title="{name}"]')).to_have_text([label] * 2)
            self.shows("#overlay", label)
