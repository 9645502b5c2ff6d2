"""Chromium for the tests of the web page."""

import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import Browser, Locator, Page, expect, sync_playwright

from orchestrator.embedding.blocking import BlockingCluster
from tests.e2e import without_netlink
from tests.e2e.binaries import skip_unavailable
from tests.e2e.daemon import COMMAND

WAIT_MS = 60_000
MARKUP = "<img src=x onerror=document.title=1>"
DELAY_RESPONSES = """seed => {
    const send = fetch, counts = new Map();
    window.fetch = async (path, options) => {
        const key = `${seed} ${path} ${options?.body}`;
        counts.set(key, (counts.get(key) ?? 0) + 1);
        let hash = counts.get(key);
        for (const letter of key) hash = Math.imul(hash ^ letter.charCodeAt(0), 0x9e3779b1) >>> 0;
        const response = await send(path, options);
        await new Promise(resolve => setTimeout(resolve, 400 * (hash / 2 ** 32) ** 2));
        return response;
    };
}"""
"""Delays each response by up to 400 ms. The seed, the request and its repetition determine the delay."""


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


def open_page(browser: Browser, width: int = 1280, seed: int = 0) -> Page:
    """Open a page in a context of its own, which shares no login with other pages. Responses are delayed."""
    page = browser.new_context(ignore_https_errors=True, viewport={"width": width, "height": 900}).new_page()
    page.add_init_script(f"({DELAY_RESPONSES})({seed})")
    page.set_default_timeout(WAIT_MS)
    expect.set_options(timeout=WAIT_MS)
    return page


def run_podium(cluster: BlockingCluster, *arguments: str) -> str:
    with tempfile.NamedTemporaryFile("w") as file:
        file.write(cluster.kubeconfig())
        file.flush()
        command = [*COMMAND, *arguments, "--kubeconfig", file.name]
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout.strip()


def create_login_link(cluster: BlockingCluster) -> str:
    return run_podium(cluster, "ui", "--print")


def show_screen(page: Page, address: str) -> None:
    """Go to a screen as the browser's Forward button does, without loading the page again."""
    script = "address => { history.pushState(null, '', address); dispatchEvent(new PopStateEvent('popstate')) }"
    page.evaluate(script, f"/ui/{address}")


def log_in_as_admin(browser: Browser, cluster: BlockingCluster, seed: int = 0) -> Page:
    page = open_page(browser, seed=seed)
    page.goto(create_login_link(cluster))
    expect(page.get_by_role("navigation", name="Screens")).to_be_visible()
    return page


def list_accessibility_violations(page: Page) -> list[str]:
    violations = Axe().run(page).response["violations"]
    serious = [violation for violation in violations if violation["impact"] in ("serious", "critical")]
    return [f"{violation['id']}: {violation['nodes'][0]['html']}" for violation in serious]


def get_button(page: Page, name: str) -> Locator:
    return page.get_by_role("button", name=name, exact=True).first


def get_editor(page: Page) -> Locator:
    return page.get_by_role("textbox", name="YAML")
