"""Run pytest once for each of several files: ``python -m tests.support.resume MARKS FILE...``.

The folder ``$PROGRESS`` keeps the reports of the files that have passed, and a later attempt does not repeat these
files. ``$JUNIT`` gets the reports of all files. ``tools/runner`` sets both variables.
"""

import os
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

from tools.runner.execution import CANNOT_RUN_STATUS


def run_pytest(marks, file, report):
    report.unlink(missing_ok=True)
    with subprocess.Popen([sys.executable, "-m", "pytest", "-q", f"--junitxml={report}", "-m", marks, file]) as process:
        try:
            return process.wait()
        finally:
            process.wait()  # After Ctrl-C, pytest stops its clusters.


def is_all_skipped(report):
    return all(case.find("skipped[@type='pytest.skip']") is not None for case in report.iter("testcase"))


def main(marks, *files):
    progress, merged = Path(os.environ["PROGRESS"]), ElementTree.Element("testsuites")
    progress.mkdir(parents=True, exist_ok=True)
    failed, skipped = [], []
    for file in files:
        kept, draft = progress / f"{file.replace('/', '.')}.xml", progress / "draft.xml"
        print(f"== {file}{' has passed earlier' if kept.exists() else ''}", flush=True)
        if not kept.exists():
            if run_pytest(marks, file, draft):
                failed.append(file)
            elif is_all_skipped(ElementTree.parse(draft)):
                skipped.append(file)
            else:
                draft.rename(kept)
        if (report := kept if kept.exists() else draft).exists():
            merged.extend(ElementTree.parse(report).getroot())
        ElementTree.ElementTree(merged).write(os.environ["JUNIT"])
    if failed or skipped:
        print("Tests failed in" if failed else "All tests were skipped in", *(failed or skipped))
    return 1 if failed else CANNOT_RUN_STATUS if skipped else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
