"""Compare ``podium`` with kubectl 1.37 on generated command lines."""

import argparse
import json
import logging
import lzma
import sys
import tempfile
from collections import Counter
from functools import partial
from pathlib import Path

import structlog

from tests.cli.comparison.known import EXAMPLES, find_reason, translate
from tests.cli.comparison.lines import PROGRAM_VERBS, generate_lines
from tests.cli.comparison.outcomes import observe, read_recording, run_in_process, run_program
from tests.cli.comparison.sites import ObjectSite, ProgramSite
from tests.e2e.binaries import require_binary


def parse_options():
    parser = argparse.ArgumentParser(prog="python -m tests.cli.comparison", description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--lines", type=int, default=1000)
    parser.add_argument("--podium", metavar="PROGRAM", help="compare this program, such as an earlier release")
    parser.add_argument("--record", type=Path, metavar="FILE", help="write the outcomes to a .jsonl.xz file")
    parser.add_argument("--reuse", type=Path, metavar="FILE", help="take kubectl's outcomes from this recording")
    return parser.parse_args()


def classify(kubectl, podium):
    """The most serious way in which two outcomes differ."""
    if podium["changes"] != kubectl["changes"] and (podium["changes"] or not podium["code"]):
        return "changes other objects"
    if podium["code"] != kubectl["code"]:
        return "fails where kubectl succeeds" if not kubectl["code"] else "succeeds or exits otherwise"
    return "changes less and fails too" if podium["changes"] != kubectl["changes"] else "prints something else"


def describe_difference(kubectl, podium):
    if not (isinstance(kubectl, dict) and isinstance(podium, dict)):
        return f"kubectl {str(kubectl)[:200]}, podium {str(podium)[:200]}"
    keys = [key for key in sorted({*kubectl, *podium}) if kubectl.get(key, "-") != podium.get(key, "-")]
    return "; ".join(f"{key}: {describe_difference(kubectl.get(key, '-'), podium.get(key, '-'))}" for key in keys[:3])


def compare_lines(site, lines, options):
    """Yield an entry for each line. If the outcomes differ, the entry has Podium's outcome and the listed reasons."""
    run_kubectl = partial(run_program, require_binary("kubectl-1.37"))
    run_podium = partial(run_program, options.podium) if options.podium else run_in_process
    recorded = {entry["line"]: entry["kubectl"] for entry in read_recording(options.reuse)} if options.reuse else {}
    for line in lines:
        kubectl = recorded.get(line) or observe(run_kubectl, site, line)[0]
        podium, errors = observe(run_podium, site, line)
        entry = {"line": line, "kubectl": kubectl}
        if podium != kubectl:
            translation, reasons = translate(line)
            expected = observe(run_kubectl, site, translation)[0] if reasons else kubectl
            if podium != expected:
                reason = find_reason(translation, expected, podium)
                reasons = [*reasons, reason] if reason else []
            if not reasons:
                print(f"{line}\n    {describe_difference(expected, podium)}\n    {errors[-200:]!r}")
            entry |= {"podium": podium, "reasons": reasons}
        yield entry


def main():
    options = parse_options()
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.CRITICAL))
    generated, entries = generate_lines(options.seed, options.lines), []
    lines = dict.fromkeys([*generated, *map(str.strip, EXAMPLES.strip().splitlines() if options.record else ())])
    for site_class in (ObjectSite, ProgramSite):
        own_lines = [line for line in lines if (line.split()[0] in PROGRAM_VERBS) == (site_class is ProgramSite)]
        with tempfile.TemporaryDirectory() as folder, site_class(Path(folder)) as site:
            entries += compare_lines(site, own_lines, options)
    if options.record:
        options.record.write_bytes(
            lzma.compress("\n".join(json.dumps(entry, sort_keys=True) for entry in entries).encode())
        )
    differing = [entry for entry in entries if "podium" in entry and entry["line"] in generated]
    counts = Counter((classify(entry["kubectl"], entry["podium"]), bool(entry["reasons"])) for entry in differing)
    print(f"{len(generated) - counts.total()} of {len(generated)} lines have kubectl's outcome")
    for (kind, is_known), count in sorted(counts.items()):
        print(f"{count:5} {kind}, {'listed' if is_known else 'NOT LISTED'}")
    return 0 if all(is_known for _, is_known in counts) else 1


if __name__ == "__main__":
    sys.exit(main())
