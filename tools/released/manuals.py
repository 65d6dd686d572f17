#!/usr/bin/env python3
"""Runs the programs in the user docs of a released commit against today's library.

    tools/released/manuals.py COMMIT [PART...]

The programs are unchanged, except for the patches in `upgrades`. The parts are:

pages       The Rust blocks of README.md, docs/*.md and the crate-level reference run as doctests.
examples    Each example runs its tests. One without tests runs itself, unless it needs a cluster.
workspaces  The examples that are workspaces of their own are only type-checked.

Left out are examples/service.py, the JavaScript of examples/platforms, and the ignored tests.
"""

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
UPGRADES = ROOT / "tools/released/upgrades"

WORK = ROOT / "target/released/manuals"
COPY = WORK / "source"
"""The release's files, with the upgrade steps applied."""

CRATES = {"ed25519_dalek", "getrandom", "pollster", "postcard", "rumormill"}
CRATES |= {"serde", "serde_json", "tempfile", "tokio"}
"""What the programs depend on."""

NEED_A_CLUSTER = {"endpoint", "run"}
"""These examples wait for a seed, so they are only built."""

WORKSPACES = {
    "axum": None,
    "turmoil": None,
    "platforms/wasm": "wasm32-unknown-unknown",
    "platforms/cortex-m": "thumbv7em-none-eabihf",
}
"""The packages that have their own dependencies, each with its target unless that is the host."""

Results = Iterator[tuple[str, bool]]
"""The name of each program, and whether it works."""


def succeeds(*command: str | Path, folder: Path = ROOT) -> bool:
    """Runs a command without input."""
    return subprocess.run(command, cwd=folder, stdin=subprocess.DEVNULL).returncode == 0


def copy_release(commit: str) -> None:
    """Makes a fresh `COPY`."""
    source = subprocess.check_output([ROOT / "tools/released/source", commit], text=True)
    shutil.rmtree(COPY, ignore_errors=True)
    shutil.copytree(source.strip(), COPY, ignore=shutil.ignore_patterns("target"))


def apply_upgrade(patch: Path) -> None:
    """Applies a patch to `COPY`. Exits if the patch lacks its step in words, or does not apply."""
    step, separator, _ = f"\n{patch.read_text()}".partition("\n--- ")
    if not separator or not step.strip() or step.lstrip().startswith("diff "):
        sys.exit(f"{patch} must have its upgrade step in words, and then a unified diff")
    print(f"{patch.name}: {step.strip()}", flush=True)
    if not succeeds("patch", "--strip=1", "--fuzz=0", "--force", "--input", patch, folder=COPY):
        sys.exit(f"{patch} does not apply to the release, after the patches before it")


def library_flags() -> list[str]:
    """The flags with which rustc and rustdoc find the crates that `cargo test` has built.

    A package of its own would compile the library again.
    """
    build = ["cargo", "test", "--locked", "--workspace", "--test", "docs", "--no-run"]
    build.append("--message-format=json-render-diagnostics")
    flags = ["--edition=2024", f"-Ldependency={ROOT}/target/debug/deps"]
    for message in map(json.loads, subprocess.check_output(build, cwd=ROOT).splitlines()):
        if message["reason"] == "build-script-executed":
            flags += [f"-L{path}" for path in message["linked_paths"]]
        if message["reason"] != "compiler-artifact" or message["target"]["kind"] != ["lib"]:
            continue
        name = message["target"]["name"]
        # Other dependencies use older versions of getrandom.
        is_older = name == "getrandom" and "@0.4." not in message["package_id"]
        if name in CRATES and not is_older:
            flags.append(f"--extern={name}={message['filenames'][0]}")
    return flags


def check_pages() -> Results:
    """Runs the doctests of a crate that has a module for each page."""
    lines = (COPY / "src/lib.rs").read_text().splitlines()
    reference = [line[len("//! ") :] for line in lines if line.startswith("//!")]
    (COPY / "reference.md").write_text("\n".join(reference))
    pages = [COPY / "README.md", COPY / "reference.md", *sorted(COPY.glob("docs/*.md"))]
    paths = [str(page.relative_to(COPY)) for page in pages]
    modules = [
        f'#[doc = include_str!("{path}")] mod {re.sub("[^a-z]", "_", path.lower())} {{}}'
        for path in paths
    ]
    (COPY / "pages.rs").write_text("\n".join(modules))
    # The reference hides some blocks behind this feature.
    flags = [*library_flags(), '--cfg=feature="node"']
    yield "pages", succeeds("rustdoc", "--test", *flags, "pages.rs", folder=COPY)


def check_examples() -> Results:
    """Builds and runs each example that the release's manifest lists."""
    flags = [*library_flags(), "--cap-lints=allow"]
    program = WORK / "example"
    for example in tomllib.loads((COPY / "Cargo.toml").read_text())["example"]:
        name = example["name"]
        print(f"example {name}", flush=True)
        paths = [example.get("path", f"examples/{name}.rs"), f"examples/{name}/main.rs"]
        source = next(path for path in paths if (COPY / path).exists())
        mode = ["--test"] if example.get("test") else []
        build = ["rustc", *flags, *mode, "--crate-name", name, source, "-o", str(program)]
        is_built = succeeds(*build, folder=COPY)
        yield name, is_built and (name in NEED_A_CLUSTER or succeeds(program, folder=COPY))


def check_workspaces() -> Results:
    """Points the manifests at today's library, and type-checks each package."""
    for manifest in COPY.glob("examples/*/Cargo.toml"):
        manifest.write_text(manifest.read_text().replace('"../.."', json.dumps(str(ROOT))))
    for name, target in WORKSPACES.items():
        # Not `--locked`: the lock file has the version and the dependencies of the release.
        check = ["cargo", "check", "--target-dir", str(WORK / "target")]
        if target:
            subprocess.check_call(["rustup", "target", "add", target])
            check += ["--target", target]
        yield name, succeeds(*check, folder=COPY / "examples" / name)


PARTS = {"pages": check_pages, "examples": check_examples, "workspaces": check_workspaces}


def main() -> int:
    """Goes on after a failure, and lists all failures at the end."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("commit")
    parser.add_argument("parts", nargs="*", help=f"of {', '.join(PARTS)}; default: all")
    chosen = parser.parse_args()
    for part in chosen.parts:
        if part not in PARTS:
            parser.error(f"there is no part {part}")
    # As in .cargo/config.toml: tests on sockets mostly wait.
    os.environ.setdefault("RUST_TEST_THREADS", "6")

    copy_release(chosen.commit)
    for patch in sorted(UPGRADES.glob("*.patch")):
        apply_upgrade(patch)
    results = [result for part in chosen.parts or PARTS for result in PARTS[part]()]
    broken = [name for name, works in results if not works]
    if broken:
        print(f"broken: {', '.join(broken)}", file=sys.stderr)
        print("If that is intended, see tools/released/upgrades/README.md.", file=sys.stderr)
    return 1 if broken else 0


if __name__ == "__main__":
    sys.exit(main())
