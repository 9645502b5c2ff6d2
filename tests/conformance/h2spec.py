"""Runs h2spec against the API server of a new cluster, and fails if fewer cases pass than are known to."""

import argparse
import re
import subprocess
import sys
import tempfile
from pathlib import Path
from urllib.parse import urlsplit

from tests.oracle.podium import serve_podium

REQUIRED_PASSES = 146
FLAGS = {"feature-gates": "UnauthenticatedHTTP2DOSMitigation=false"}
"""h2spec has no credentials, so the server would refuse further streams after its first request."""


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("h2spec", help="path of the program h2spec")
    program = parser.parse_args().h2spec
    with tempfile.TemporaryDirectory() as name, serve_podium(Path(name), flags=FLAGS) as server:
        address = ["--host", "127.0.0.1", "--port", str(urlsplit(server.url).port), "--path", "/version"]
        command = [program, "--strict", "--timeout", "20", "--tls", "--insecure", *address]
        output = subprocess.run(command, capture_output=True, text=True, check=False)
    print(output.stdout, output.stderr)
    passed = re.search(r"(\d+) passed", output.stdout)
    return passed is None or int(passed[1]) < REQUIRED_PASSES


if __name__ == "__main__":
    sys.exit(main())
