"""The diagrams in the report of `rumormill check`."""

import re
import subprocess
import tempfile
import unittest
from pathlib import Path

from playwright.sync_api import Locator, expect

from browser import chromium
from harness import PHONE, PROGRAM

# Long labels, an invariant that a send violates, and a witness.
SUITES = ("push-3", "printed-search-back-2", "printed-walk-degrees-4")

# The labels that leave their diagram, or cover another label.
MISPLACED_LABELS = """svg => {
    const frame = svg.getBoundingClientRect();
    const labels = [...svg.querySelectorAll(".message")];
    const overlap = (a, b) => a.left < b.right && b.left < a.right
        && a.top < b.bottom && b.top < a.bottom;
    return labels.filter(label => {
        const box = label.getBoundingClientRect();
        const isOutside = box.left < frame.left || box.right > frame.right
            || box.bottom > frame.bottom;
        const others = labels.filter(other => other !== label);
        return isOutside || others.some(other => overlap(box, other.getBoundingClientRect()));
    }).map(label => label.textContent);
}"""


def lies_within(inner: Locator, outer: Locator) -> bool:
    """Whether the middle of `inner` is at the height of `outer`."""
    box, frame = inner.bounding_box(), outer.bounding_box()
    assert box and frame
    return bool(0 < box["y"] + box["height"] / 2 - frame["y"] < frame["height"])


class ReportTest(unittest.TestCase):
    def setUp(self) -> None:
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        command = (PROGRAM, "check", *SUITES, "--report", str(folder))
        subprocess.run(command, check=True, capture_output=True)
        self.page = self.enterContext(chromium()).new_page()
        self.page.goto((folder / "index.html").as_uri())
        self.page.get_by_role("button").click()

    def test_a_send_that_violates_an_invariant_is_drawn_and_marked(self) -> None:
        run = self.page.locator(".properties > li", has_text="is not asked its own query")
        band = run.locator("rect.violation")
        expect(band).to_be_visible()
        self.assertTrue(lies_within(run.locator(".number").last, band))
        self.assertFalse(lies_within(run.locator(".number").first, band))
        self.assertTrue(lies_within(run.locator(".in-flight").last, band))
        sent = re.findall(r"sends (.*?) to \[", run.locator(".story li").last.inner_text())
        self.assertIn(run.locator(".message").last.text_content(), sent)

    def test_a_witness_has_no_violation(self) -> None:
        witness = self.page.locator("#printed-walk-degrees-4 .properties .sequence")
        expect(witness).to_be_visible()
        expect(witness.locator(".violation")).to_have_count(0)

    def test_each_label_can_be_read_in_full_on_a_phone(self) -> None:
        self.page.set_viewport_size({"width": PHONE, "height": 800})
        labels = self.page.locator(".message").all_text_contents()
        self.assertIn('Push { rumors: [n0/0 b"a"] }', labels)
        for run in self.page.locator(".told").all():
            story = run.locator(".story").inner_text()
            for label in run.locator(".message").all_text_contents():
                self.assertIn(f"sends {label} to", story)
            self.assertEqual(run.locator("svg").evaluate(MISPLACED_LABELS), [])
        self.assertEqual(self.page.evaluate("document.documentElement.scrollWidth"), PHONE)
