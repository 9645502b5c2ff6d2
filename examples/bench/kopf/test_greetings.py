"""Measures the rate of the kopf operator at a small scale."""

import json
import subprocess
import sys
from pathlib import Path


def test_the_rate_of_a_kopf_operator(tmp_path: Path) -> None:
    command = [Path(sys.executable).with_name("podium"), "bench", "run", "jobs.yaml", "--nodes", "1"]
    command += [
        "--manifest",
        "definition.yaml",
        "--operator",
        f"{sys.executable} -m kopf run -A --standalone greetings.py",
    ]
    command += ["--set", "jobs.0.jobIterations=20", "--json", str(tmp_path / "report.json")]
    subprocess.run(command, cwd=Path(__file__).parent, check=True)

    report = json.loads((tmp_path / "report.json").read_text())
    (job,) = report["jobs"]
    assert {row["stage"]: row["samples"] for row in job["latencies"]} == {"Response": 20, "Ready": 20, "Done": 20}
    assert [threshold["passed"] for threshold in report["thresholds"]] == [True]
    assert any(name.startswith("operator 1") for name in job["cpu_seconds_by_process"])
    # The CPU time by actor is sampled, so a job this short may list only its busiest actor.
    assert "HttpServer" in job["cpu_seconds_by_actor"]
    assert report["cluster"]["normal_events"] is True
