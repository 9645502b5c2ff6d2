"""Measures tables of ``bench/README.md`` again: ``make bench-record ARGS="NAME..."``.

A file in ``tables/`` has a benchmark's command, and its last output with the version, the machine and the load.
If it has a list ``shown``, the page has only these among the rows of commands.
"""

import argparse
import json
import os
import platform
import re
import subprocess
import sys
import time
from pathlib import Path

from orchestrator.version import __version__

PAGE = Path(__file__).with_name("README.md")
TABLES = Path(__file__).with_name("tables")
SECTION = re.compile(r"(<!-- tables/([\w-]+\.json) -->\n).*?(<!-- end -->)", re.DOTALL)
COMMAND_ROW = re.compile(r"\| `([^`]+)` \|")
MAX_IDLE_LOAD = 0.5
IDLE_WAIT_SECONDS = 300
"""The load average of earlier work decays within this time."""


def wait_until_idle() -> float:
    """Return the load average as soon as the machine is idle."""
    deadline = time.monotonic() + IDLE_WAIT_SECONDS
    while (load := os.getloadavg()[0]) > MAX_IDLE_LOAD:
        if time.monotonic() >= deadline:
            sys.exit(f"expected a load average of at most {MAX_IDLE_LOAD}, found {load:.1f}")
        time.sleep(5)
    return load


def record_table(path: Path, load: float) -> None:
    """Run the command of a table, and replace its result if the command succeeds."""
    table = json.loads(path.read_text())
    command = table["command"]
    environment = {"PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"}
    shell = ["bash", "-euo", "pipefail", "-c"]
    output = subprocess.check_output([*shell, command], cwd=PAGE.parents[1], env=os.environ | environment)
    model = re.search(r"model name\s*: (.+)", Path("/proc/cpuinfo").read_text())
    processor = model[1] if model else platform.machine()
    table |= {
        "version": __version__,
        "machine": f"{os.cpu_count()} cores, {processor}, Python {platform.python_version()}",
        "load": f"{load:.1f}",
        "output": output.decode().strip("\n").splitlines(),
    }
    path.write_text(json.dumps(table, indent=1) + "\n")


def render_table(path: Path) -> str:
    table = json.loads(path.read_text())
    command = f"```sh\n{table['command']}\n```\n\n"
    output = "\n".join(line for line in table["output"] if _is_shown(line, table.get("shown")))
    if not re.search(r"^\| ?---", output, re.MULTILINE):
        output = f"```text\n{output}\n```"
    source = f"Podium {table['version']} · {table['machine']} · load average at the start: {table['load']}"
    if "shown" in table:
        source += f" · [all commands](tables/{path.name})"
    return f"{command}{output}\n\n*{source}*\n"


def _is_shown(line: str, shown: list[str] | None) -> bool:
    row = COMMAND_ROW.match(line)
    return shown is None or row is None or row[1] in shown


def render_page() -> str:
    page = PAGE.read_text(encoding="utf-8")
    return SECTION.sub(lambda match: match[1] + render_table(TABLES / match[2]) + match[3], page)


def main() -> None:
    paths = {path.stem: path for path in sorted(TABLES.glob("*.json"))}
    parser = argparse.ArgumentParser(prog="python -m bench.record", description=__doc__)
    parser.add_argument("names", nargs="*", help="without a name, only the page is generated")
    names = parser.parse_args().names
    if unknown := [name for name in names if name not in paths]:
        parser.error(f"expected names among {', '.join(paths)}, found {', '.join(unknown)}")
    try:
        load = wait_until_idle() if names else 0.0
        for name in names:
            print(f"measuring {name}", file=sys.stderr)
            record_table(paths[name], load)
    except subprocess.CalledProcessError as error:
        sys.exit(f"{error.output.decode()}{error}")
    finally:
        PAGE.write_text(render_page(), encoding="utf-8")


if __name__ == "__main__":
    main()
