"""The diagrams in the report of `rumormill check`."""

import re
import subprocess
import tempfile
import unittest
from pathlib import Path

from playwright.sync_api import Locator, expect

from browser import chromium
from harness import PHONE, PROGRAM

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
        command = (PROGRAM, "check", "push-3", "--report", str(folder))
        subprocess.run(command, check=True, capture_output=True)
        self.page = self.enterContext(chromium()).new_page()
        self.page.goto((folder / "index.html").as_uri())
        self.page.get_by_role("button").click()

    def test_a_send_that_violates_an_invariant_is_drawn_and_marked(self) -> None:
        invariant = self.page.locator(".caught", has_text="always")
        last_send = self.page.locator(".story li:last-child", has_text="sends")
        bugs = self.page.locator(".bugs > li").filter(has=invariant).filter(has=last_send).all()
        self.assertTrue(bugs)
        for bug in bugs:
            band = bug.locator("rect.violation")
            expect(band).to_be_visible()
            self.assertTrue(lies_within(bug.locator(".number").last, band))
            self.assertFalse(lies_within(bug.locator(".number").first, band))
            self.assertTrue(lies_within(bug.locator(".in-flight").last, band))
            sent = re.findall(r"sends (.*?) to \[", bug.locator(".story li").last.inner_text())
            self.assertIn(bug.locator(".message").last.text_content(), sent)

    def test_a_witness_has_no_violation(self) -> None:
        witnesses = self.page.locator(".properties .sequence")
        self.assertGreater(witnesses.count(), 0)
        expect(witnesses.locator(".violation")).to_have_count(0)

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
