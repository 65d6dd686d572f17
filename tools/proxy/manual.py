"""The recipes in the manual."""

from pathlib import Path

PAGE = Path(__file__).parents[2] / "docs/agent/deploying.md"


def recipe(words: str) -> str:
    """The only block of code that has these words."""
    [block] = [block for block in PAGE.read_text().split("```")[1::2] if words in block]
    return block.partition("\n")[2]
