"""Run all parts of a proof and record the results: ``python tools/prove.py NAME [--part N]``.

A proof runs many more seeds than CI has time for. The last lines of each part's output are stored with the commit in
``bench/results/proofs.json``, and as a table in ``proofs.md``. A failed part is recorded too, and ends the proof.
``make simulate-store`` and ``make simulate-cluster`` can be interrupted and resumed; they have their own result files.
"""

from __future__ import annotations

import argparse
import json
import os
import platform
import subprocess
import sys
import time
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

ROOT = Path(__file__).parents[1]
RESULTS = ROOT / "bench" / "results" / "proofs.json"
TABLE = RESULTS.with_suffix(".md")
PROVE = ("pytest", "-q", "-s", "-m", "prove")
JOBS = str(os.cpu_count() or 1)
PROOFS: dict[str, list[tuple[str, ...]]] = {
    "actors": [
        ("tests.actors.explore", "--seeds", "10000", "--jobs", JOBS),
        ("tests.actors.repeat", "--runs", "1000", "--jobs", JOBS),
        (*PROVE, "tests/actors/test_slow_consumer.py"),
    ],
    "powercut": [
        ("tests.powercut.explore", "--seeds", "25000"),
        ("tests.powercut.kill", "--kills", "1000"),
        ("tests.powercut.fuzz", "--seeds", "100000"),
    ],
    "members": [("tests.store.members", "--runs", "200")],
    "scheduler": [(*PROVE, "tests/scheduler/test_cycle.py"), (*PROVE, "tests/scheduler/test_preemption.py")],
    "chaos": [(*PROVE, "tests/cluster/test_chaos_real.py")],
    "placement": [(*PROVE, "tests/cluster/test_placement.py")],
}
"""The parts of each proof in order: a module and its arguments."""
SUMMARY_LINES = 2
"""Recorded lines of a part's output: the proof's own summary, and that of pytest."""


def main() -> int:
    parser = argparse.ArgumentParser(description="run all parts of a proof and record the results")
    parser.add_argument("name", choices=sorted(PROOFS))
    parser.add_argument("--part", type=int, help="only this part of it")
    options = parser.parse_args()
    parts = PROOFS[options.name]
    if options.part is not None and not 1 <= options.part <= len(parts):
        parser.error(f"expected a part of 1 to {len(parts)} of {options.name}, found {options.part}")
    for number, command in enumerate(parts, 1):
        if options.part in (None, number) and not run_part(f"{options.name} {number}", command):
            return 1
    return 0


def run_part(name: str, command: tuple[str, ...]) -> bool:
    """Run one part, print its output, and record the result. Returns whether it passed."""
    print(" ".join(command), flush=True)
    load, began, last_lines = os.getloadavg()[0], time.monotonic(), list[str]()
    process = subprocess.Popen([sys.executable, "-m", *command], cwd=ROOT, stdout=subprocess.PIPE, text=True)
    assert process.stdout is not None
    for line in process.stdout:
        print(line, end="", flush=True)
        if any(character.isalpha() for character in line):
            last_lines = [*last_lines[1 - SUMMARY_LINES :], line.strip()]
    passed = process.wait() == 0
    record_result(
        name,
        {
            "command": " ".join(["python -m", *command]),
            "passed": passed,
            "said": last_lines,
            "seconds": round(time.monotonic() - began),
            "commit": _run_git("rev-parse", "--short", "HEAD")
            + ("+" if _run_git("status", "--porcelain", "actors", "orchestrator", "tests") else ""),
            "date": datetime.now(UTC).date().isoformat(),
            "machine": f"{os.cpu_count()} cores, load {load:.1f} before, Python {platform.python_version()}",
        },
    )
    return passed


def record_result(name: str, part: dict[str, Any]) -> None:
    record = json.loads(RESULTS.read_text()) if RESULTS.exists() else {}
    record[name] = part
    record = dict(sorted(record.items()))
    RESULTS.write_text(json.dumps(record, indent=1) + "\n")
    lines = ["| proof | what it said | seconds | commit, day, machine |", "|---|---|---|---|"]
    for entry in record.values():
        summary = "; ".join(entry["said"]) if entry["passed"] else "**failed**: " + "; ".join(entry["said"])
        origin = f"{entry['commit']}, {entry['date']}, {entry['machine']}"
        lines.append(f"| `{entry['command']}` | {summary} | {entry['seconds']:,} | {origin} |")
    TABLE.write_text("\n".join(lines) + "\n")


def _run_git(*arguments: str) -> str:
    return subprocess.run(["git", *arguments], cwd=ROOT, capture_output=True, text=True, check=True).stdout.strip()


if __name__ == "__main__":
    sys.exit(main())
