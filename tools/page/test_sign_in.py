"""The token, in the browser's prompt and in the page's form."""

import re
import signal
from typing import Any

from playwright.sync_api import Page, expect

from harness import TOKEN, PageCase, put

OTHER_TOKEN = "fedcba9876543210"


class Prompt:
    """A user at the browser's password prompt, who enters each of `answers` once, and then cancels.

    Playwright's own credentials would answer every prompt, and so hide a lost sign-in.
    """

    def __init__(self, page: Page, *answers: str) -> None:
        self.answers = list(answers)
        self.count = 0
        self.session = page.context.new_cdp_session(page)
        self.session.on("Fetch.requestPaused", self.resume)
        self.session.on("Fetch.authRequired", self.answer)
        self.session.send("Fetch.enable", {"handleAuthRequests": True})

    def resume(self, event: Any) -> None:
        self.session.send("Fetch.continueRequest", {"requestId": event["requestId"]})

    def answer(self, event: Any) -> None:
        self.count += 1
        answer = {"response": "CancelAuth"}
        if self.answers:
            password = self.answers.pop(0)
            answer = {"response": "ProvideCredentials", "username": "any", "password": password}
        reply = {"requestId": event["requestId"], "authChallengeResponse": answer}
        self.session.send("Fetch.continueWithAuth", reply)


class SignInTest(PageCase):
    def test_the_sign_in_survives_a_refused_test(self) -> None:
        node, _ = self.start_with_token()
        prompt = Prompt(self.page, TOKEN)
        self.page.goto(node.site)
        self.shows("#health", "All 2 members are alive")
        for number, token in enumerate(["", OTHER_TOKEN]):
            self.page.fill("#token", token)
            self.page.click("#test")
            self.shows("#refusal", "--http-token-file")
            put("flag", f"value {number}".encode(), f"--node={node.address}")
            self.shows("#keys", f"value {number}")
        self.assertEqual(prompt.count, 1)

    def test_a_wrong_token_in_the_form_is_called_refused(self) -> None:
        node, _ = self.start_with_token()
        Prompt(self.page, TOKEN)
        self.page.goto(node.site)
        for token in (OTHER_TOKEN, f"“{TOKEN}”"):
            self.page.fill("#token", token)
            self.page.click("#test")
            self.shows("#refusal", "The token is refused")

    def test_a_wrong_password_leads_to_advice_for_a_browser(self) -> None:
        node, _ = self.start_with_token()
        Prompt(self.page, OTHER_TOKEN)
        self.page.goto(node.site)
        self.shows("body", "enter the token as the password")

    def test_a_replaced_token_is_asked_for_once(self) -> None:
        node, file = self.start_with_token()
        prompt = Prompt(self.page, TOKEN)
        self.page.goto(node.site)
        self.shows("#health", "All 2 members are alive")
        self.shows("#keys", "No key yet")
        file.write_text(OTHER_TOKEN)
        node.process.send_signal(signal.SIGHUP)
        self.shows("#health", "The node refuses the token")
        self.shows("#advice", "as the password")

        # By then, a page that retries would have asked again.
        self.shows("#heard", re.compile(r"last heard \d\d s ago"))
        self.assertEqual(prompt.count, 2)
        self.shows("#health", "The node refuses the token")

        prompt.answers.append(OTHER_TOKEN)
        self.page.click("#sign-in")
        self.shows("#health", "All 2 members are alive")
        expect(self.page.locator("#sign-in")).to_be_hidden()
