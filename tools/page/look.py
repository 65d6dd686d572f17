"""Takes screenshots of the page, in three widths, light and dark.

look.py FOLDER [GROUP...]
"""

import sys
from pathlib import Path
from typing import Literal

from browser import chromium
from invented import GROUPS, serve

WIDTHS = {"phone": 375, "tablet": 800, "desktop": 1280}
SCHEMES: tuple[Literal["light", "dark"], ...] = ("light", "dark")


def main() -> None:
    if len(sys.argv) < 2:
        raise SystemExit(__doc__)
    folder, groups = Path(sys.argv[1]), sys.argv[2:] or list(GROUPS)
    folder.mkdir(parents=True, exist_ok=True)
    with serve() as site, chromium() as browser:
        for group in groups:
            for scheme in SCHEMES:
                for name, width in WIDTHS.items():
                    size = {"width": width, "height": 800}
                    page = browser.new_page(viewport=size, color_scheme=scheme)
                    page.on("console", lambda line: print(line.text, file=sys.stderr))
                    page.on("pageerror", lambda error: print(error, file=sys.stderr))
                    page.goto(f"{site}/{group}/")
                    page.wait_for_selector("main:not([hidden])")
                    path = folder / f"{group}-{name}-{scheme}.png"
                    page.screenshot(path=path, full_page=True)
                    page.close()
                    print(path)


if __name__ == "__main__":
    main()
