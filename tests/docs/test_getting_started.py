"""Each page of Getting started works as written, with the Podium of this source tree."""

import os
import re
import shlex
import shutil
import sys
from pathlib import Path

import pytest

from tests.docs.pages import EXPECTED_OUTPUT, PAGES, ROOT, build_script, check_output, run_script
from tests.e2e.ordinary import UID, ordinary_user
from tests.e2e.process_machine import start_process_machine

LONG_PAGES = ("find-operator-bugs.md",)
TOUR = "tour.md"


def test_every_page_is_tested():
    assert {path.name for path in PAGES.iterdir()} == set(EXPECTED_OUTPUT)


@pytest.mark.parametrize(
    "page",
    [
        pytest.param(page, marks=pytest.mark.nightly if page in LONG_PAGES else pytest.mark.e2e)
        for page in EXPECTED_OUTPUT
        if page != TOUR
    ],
)
def test_the_page_works_as_written(page, tmp_path_factory):
    home = tmp_path_factory.mktemp("home")
    environment = {
        **{name: value for name, value in os.environ.items() if name.startswith("DOCKER_")},
        "HOME": str(home),
        "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
        "PYTHONPATH": str(ROOT),
    }
    check_output(page, run_script(build_script(page, install=False), home, environment))


@pytest.mark.e2e
@pytest.mark.skipif(os.geteuid() != 0, reason="only root can become another user")
def test_the_tour_works_without_docker_and_root():
    with ordinary_user(docker=False) as user:
        shutil.copytree(ROOT / "examples", user.home / "examples")
        podium = f'podium() {{ {shlex.quote(user.python)} -m orchestrator.cli.main "$@"; }}\n'
        script = podium + build_script(TOUR, install=False)
        script = script.replace("podium reset tour", "cat ~/.podium/clusters/tour/daemon.log; podium reset tour")
        output = run_script(script, user.home, user.environment, user=UID, group=UID, extra_groups=[])
    check_output(TOUR, output)
    assert 'event="daemon stopped"' in output
    warnings = set(re.findall(r'level=(?:warning|error) event="([^"]*)"(?! pod=)', output))
    assert not warnings, "only the pods that fail on purpose may cause warnings"


@pytest.mark.nightly
@pytest.mark.skipif(os.geteuid() != 0, reason="only root can become another user")
def test_the_tour_works_with_pasta():
    with start_process_machine() as machine:
        shutil.copytree(ROOT / "examples", machine.user.home / "examples")
        output = machine.run(f"exec 2>&1\n{build_script(TOUR, install=False)}", timeout=900)
    check_output(TOUR, output)
    assert "share the machine's network" not in output
