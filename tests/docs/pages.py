"""Runs the code blocks of a page of Getting started as a reader would: in order and in one shell."""

import re
import subprocess
from pathlib import Path

ROOT = Path(__file__).parents[2]
PAGES = ROOT / "docs/getting-started"
BLOCK = re.compile(
    r'^(?P<install><!-- install -->\n)?```(?P<language>\w*)(?: title="(?P<file>[^"]+)")?\n(?P<code>.*?)^```$',
    re.MULTILINE | re.DOTALL,
)
EXPECTED_OUTPUT = {
    "installation.md": [r"^node-1 +Ready"],
    "tour.md": [
        r"^no problem found in the cluster$",
        r"^pod/crasher condition met\npod/stuck condition met$",
        r"^Hello from (web-\S+) .*\nHello from (?!\1)",
        r"^pod/client condition met\nHello from web-",
        r"^web +4/4",
        r"^busy +2/2",
        r"rolled back(?s:.*)successfully rolled out",
        r"^colour: blue, password: correct-horse$",
        r"^file: green, variable: blue$",
        r"^ledger-0\nledger-0$",
        r"^failing +Failed",
        r"^indexed +Complete +3/3",
        r"^part 2$",
    ],
    "run-containers.md": [r"^web-\S+ +1/1 +Running", r"^Hello from web-", r"asks for 1000 cpu", r"rolled back"],
    "test-an-operator.md": [r"1 passed", r"^node-3 +Ready"],
    "find-operator-bugs.md": [r"^FAIL step 1: service/shop is missing", r"^exit code 1$", r"^\d+ passed, 0 failed"],
    "simulate-a-large-cluster.md": [r"^web +1000/1000", r"^1000$"],
    "build-with-actors.md": [r"^balance: 100$", r"^balance after the crash: 5$"],
}
"""What each page tells the reader to expect, as patterns for the output of its commands."""
PAGE_SECONDS = 600
STOP_CLUSTERS = (
    'for data in ~/.podium ~/.podium/clusters/tour "$PWD/large"; '
    'do podium down --data-dir "$data" >/dev/null 2>&1 || true; done'
)


def list_blocks(guide, language):
    blocks = BLOCK.finditer((ROOT / f"docs/guides/{guide}.md").read_text())
    return [block["code"] for block in blocks if block["language"] == language]


def build_script(page, *, install):
    """Convert a page to a shell script. Blocks that need a package index are included only with ``install``."""
    commands = [f"trap '{STOP_CLUSTERS}' EXIT"]
    for block in BLOCK.finditer((PAGES / page).read_text()):
        if block["file"]:
            commands.append(f"cat > {block['file']} <<'END_OF_BLOCK'\n{block['code']}END_OF_BLOCK")
        elif block["language"] != "text":
            assert block["language"] == "sh", f"{page} has a {block['language']} block that no test runs"
            if install or not block["install"]:
                commands.append(block["code"])
    return "\n".join(commands)


def run_script(script, folder, environment, **process_options):
    """Run a script that stops at its first failing command, and return the output."""
    result = subprocess.run(
        ["timeout", str(PAGE_SECONDS), "bash", "-e", "-c", script],
        cwd=folder,
        env=environment,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        **process_options,
    )
    assert result.returncode == 0, result.stdout
    return result.stdout


def check_output(page, output):
    assert [pattern for pattern in EXPECTED_OUTPUT[page] if not re.search(pattern, output, re.MULTILINE)] == [], output
    assert not re.search(r"\bDeprecationWarning", output), output
