"""Chromium for the tests of the web page."""

from __future__ import annotations

import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import Browser, Page, expect, sync_playwright

from orchestrator.embedding.blocking import BlockingCluster
from tests.e2e import without_netlink
from tests.e2e.binaries import skip_unavailable
from tests.e2e.daemon import COMMAND

WAIT_MS = 60_000
MARKUP = "<img src=x onerror=document.title=1>"


@contextmanager
def launch_chromium() -> Iterator[Browser]:
    """Start a Chromium that does not watch the machine's addresses.

    Chromium aborts all its requests when an address changes, as happens whenever a pod of any test starts or ends.
    """
    executable = shutil.which("chromium") or shutil.which("google-chrome")
    if executable is None:
        skip_unavailable("needs Chromium")
    command = shlex.join([sys.executable, "-P", without_netlink.__file__, executable])
    with tempfile.TemporaryDirectory() as directory, sync_playwright() as playwright:
        launcher = Path(directory, "chromium")
        launcher.write_text(f'#!/bin/sh\nexec {command} "$@"\n')
        launcher.chmod(0o700)
        chromium = playwright.chromium.launch(executable_path=launcher)
        yield chromium
        chromium.close()


def open_page(browser: Browser, width: int = 1280) -> Page:
    """Open a page in a context of its own, which shares no login with other pages."""
    page = browser.new_context(ignore_https_errors=True, viewport={"width": width, "height": 900}).new_page()
    page.set_default_timeout(WAIT_MS)
    expect.set_options(timeout=WAIT_MS)
    return page


def create_login_link(cluster: BlockingCluster) -> str:
    with tempfile.NamedTemporaryFile("w") as file:
        file.write(cluster.kubeconfig())
        file.flush()
        command = [*COMMAND, "ui", "--print", "--kubeconfig", file.name]
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout.strip()


def list_accessibility_violations(page: Page) -> list[str]:
    violations = Axe().run(page).response["violations"]
    serious = [violation for violation in violations if violation["impact"] in ("serious", "critical")]
    return [f"{violation['id']}: {violation['nodes'][0]['html']}" for violation in serious]
