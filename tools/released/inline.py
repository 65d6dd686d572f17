"""Merges rustdoc's JSON of several crates into that of the first: inline.py OUT CRATE.json...

cargo-semver-checks sees one crate at a time, so it reports an item as missing that has moved to
another crate and is re-exported. In the merged file each re-export leads to its definition, and a
moved item is checked like any other, with its fields, variants, methods and traits.
"""

import json
import sys
from pathlib import Path
from typing import Any

# The keys whose integers are ids of items.
ID_KEYS = {"id", "root", "items", "impls", "implementations", "variants", "fields", "tuple"}

# The `crate_id` of a crate's own items.
LOCAL = 0


def renumber(value: Any, offset: int, key: str = "") -> Any:
    """Adds the offset to each id of an item or of a foreign crate."""
    if isinstance(value, list):
        return [renumber(element, offset, key) for element in value]
    if isinstance(value, dict):
        if key in ("index", "paths", "external_crates"):
            return {int(number) + offset: renumber(it, offset) for number, it in value.items()}
        if key == "links":
            return {text: number + offset for text, number in value.items()}
        return {name: renumber(it, offset, name) for name, it in value.items()}
    if type(value) is int and (key in ID_KEYS or (key == "crate_id" and value != LOCAL)):
        return value + offset
    return value


def merge(crates: list[Any]) -> Any:
    """The first crate, with the items of all."""
    merged, *others = (renumber(crate, n << 24) for n, crate in enumerate(crates))
    for crate in others:
        for table in ("index", "paths", "external_crates"):
            merged[table].update(crate[table])
    return merged


def resolve_reexports(crate: Any) -> None:
    """Points each re-export from one of the merged crates at its definition."""
    local = {number: it for number, it in crate["paths"].items() if it["crate_id"] == LOCAL}
    definitions = {(it["kind"], *it["path"]): number for number, it in local.items()}
    merged_crates = {it["path"][0] for it in local.values()}
    for item in crate["index"].values():
        use = item["inner"].get("use")
        if not use or use["id"] in crate["index"] or item["visibility"] != "public":
            continue
        # An unknown target raises an error: to skip it would exempt it from the check.
        target = crate["paths"][use["id"]]
        if target["path"][0] in merged_crates:
            use["id"] = definitions[(target["kind"], *target["path"])]


def reveal_released(crate: Any) -> None:
    """Counts hidden aliases, and what is kept for compatibility, as public.

    cargo-semver-checks skips what is hidden in a release, and all that such a module contains.
    """
    for item in crate["index"].values():
        is_kept = "kept for compatibility" in (item["docs"] or "").lower()
        if is_kept or "use" in item["inner"] or "function" in item["inner"]:
            item["attrs"] = [it for it in item["attrs"] if "doc(hidden)" not in str(it)]


def main() -> None:
    out, *files = map(Path, sys.argv[1:])
    crate = merge([json.loads(file.read_bytes()) for file in files])
    resolve_reexports(crate)
    reveal_released(crate)
    out.write_text(json.dumps(crate))


if __name__ == "__main__":
    main()
