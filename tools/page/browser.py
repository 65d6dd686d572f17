"""Chromium, as the tests of the page use it."""

import shutil
from collections.abc import Iterator
from contextlib import contextmanager

from playwright.sync_api import Browser, sync_playwright

NAMES = ("chromium", "chromium-browser", "google-chrome", "chrome")


@contextmanager
def chromium() -> Iterator[Browser]:
    """Starts the Chromium of this system, headless."""
    path = next((path for name in NAMES if (path := shutil.which(name))), None)
    if path is None:
        raise SystemExit("Chromium is missing; install it, on Debian with `apt install chromium`")
    quiet = ["--disable-background-networking", "--disable-component-update", "--disable-sync"]
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=path, args=quiet)
        try:
            yield browser
        finally:
            browser.close()
