"""Runs the command line in a subprocess."""

import os
import subprocess
import sys
from pathlib import Path

RUN_SECONDS = 60
WEB = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, labels: {app: web}}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: "web:1", ports: [{containerPort: 80}]}]}
"""


class PodiumCli:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        cache = {"XDG_CACHE_HOME": str(folder / "cache"), "KUBECONFIG": str(folder / "data" / "kubeconfig")}
        self.environment = {**os.environ, **cache}

    def run(self, *arguments: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        command = [sys.executable, "-m", "orchestrator.cli.main", *arguments]
        return subprocess.run(
            command, input=stdin, capture_output=True, text=True, timeout=RUN_SECONDS, env=self.environment, check=False
        )

    def says(self, *arguments: str, stdin: str = "") -> str:
        process = self.run(*arguments, stdin=stdin)
        assert process.returncode == 0, process.stderr
        return process.stdout

    def refuses(self, *arguments: str) -> str:
        process = self.run(*arguments)
        assert process.returncode == 1, process.stdout
        assert process.stderr.count("\n") == 1, process.stderr
        return process.stderr.strip()
