"""Chromium for the tests of the web page."""

from __future__ import annotations

import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager

from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import Browser, Error, Page, expect, sync_playwright

from orchestrator.embedding.blocking import BlockingCluster
from tests.e2e.binaries import skip_unavailable
from tests.e2e.daemon import COMMAND

WAIT_MS = 60_000
MARKUP = "<img src=x onerror=document.title=1>"


@contextmanager
def launch_chromium() -> Iterator[Browser]:
    executable = shutil.which("chromium") or shutil.which("google-chrome")
    if executable is None:
        skip_unavailable("needs Chromium")
    with sync_playwright() as playwright:
        chromium = playwright.chromium.launch(executable_path=executable)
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


def visit(page: Page, address: str) -> None:
    """Chromium aborts its requests when an address of the machine changes, as pods that start or end do.

    It soon loads the address again by itself, which interrupts a second attempt.
    """
    while True:
        try:
            page.goto(address)
            return
        except Error as error:
            causes = ("ERR_NETWORK_CHANGED", "chrome-error:", f'another navigation to "{address}"')
            if not any(cause in error.message for cause in causes):
                raise


def list_accessibility_violations(page: Page) -> list[str]:
    violations = Axe().run(page).response["violations"]
    serious = [violation for violation in violations if violation["impact"] in ("serious", "critical")]
    return [f"{violation['id']}: {violation['nodes'][0]['html']}" for violation in serious]
