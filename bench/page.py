"""How fast the web page of a running cluster is, in Chromium: ``python -m bench.page --kubeconfig FILE``.

For each screen: time until the first paint and until its content is there, CPU time of the browser's main thread, and
the longest task while it scrolls. Then the delay until a new object is shown. Needs Chromium and the dev packages.
"""

import argparse
import json
import subprocess
import sys
import time
from typing import Any

from playwright.sync_api import CDPSession, Page

from tests.e2e.browser import launch_chromium, open_page

SCREENS = {"Now": "", "Workloads": "workloads", "Nodes": "nodes", "Pods": "browse/-/v1/pods"}
CONTENT = ".figures dd, table tbody tr td"
WAIT_MS = 300_000
SCROLLS, SCROLL_PIXELS = 40, 4_000
LONG_TASKS = """() => {
  window.longest = 0;
  new PerformanceObserver((found) => {
    for (const task of found.getEntries()) window.longest = Math.max(window.longest, task.duration);
  }).observe({ type: "longtask" });
}"""
PAINT = "() => performance.getEntriesByName('first-contentful-paint')[0]?.startTime ?? 0"


def run_podium(kubeconfig: str, *arguments: str, stdin: str = "") -> str:
    command = [sys.executable, "-m", "orchestrator.cli.main", *arguments, "--kubeconfig", kubeconfig]
    return subprocess.run(command, input=stdin, capture_output=True, text=True, check=True).stdout.strip()


def main_thread_seconds(session: CDPSession) -> float:
    metrics: list[dict[str, Any]] = session.send("Performance.getMetrics")["metrics"]
    return float(next(metric["value"] for metric in metrics if metric["name"] == "TaskDuration"))


def measure_screen(page: Page, session: CDPSession, address: str) -> dict[str, float]:
    """Load and scroll one screen, and return its timings in milliseconds."""
    began = time.monotonic()
    page.goto(address, wait_until="commit")
    page.locator(CONTENT).first.wait_for()
    content = time.monotonic() - began
    page.evaluate(LONG_TASKS)
    for _ in range(SCROLLS):
        page.mouse.wheel(0, SCROLL_PIXELS)
        page.evaluate("() => new Promise(requestAnimationFrame)")
    return {
        "first paint": page.evaluate(PAINT),
        "content": content * 1e3,
        "main thread": main_thread_seconds(session) * 1e3,
        "longest task while scrolling": page.evaluate("() => window.longest"),
    }


def measure_update_delay(page: Page, kubeconfig: str, address: str) -> float:
    """Seconds from the end of the command that creates a ConfigMap until a list shows it."""
    page.goto(f"{address}/ui/browse/-/v1/configmaps?ns=default")
    page.locator(CONTENT).first.wait_for()
    name = f"measured-{time.time_ns()}"
    run_podium(
        kubeconfig,
        "apply",
        "-f",
        "-",
        stdin=json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}}),
    )
    began = time.monotonic()
    page.get_by_text(name).wait_for()
    return time.monotonic() - began


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kubeconfig", required=True)
    options = parser.parse_args()
    with launch_chromium() as browser:
        page = open_page(browser)
        page.set_default_timeout(WAIT_MS)
        session = page.context.new_cdp_session(page)
        session.send("Performance.enable")
        link = run_podium(options.kubeconfig, "ui", "--print")
        page.goto(link)
        page.get_by_role("navigation", name="Screens").wait_for()
        address = link.partition("/ui/")[0]
        for name, path in SCREENS.items():
            timings = measure_screen(page, session, f"{address}/ui/{path}")
            print(f"{name:10}", ", ".join(f"{label} {value:.0f} ms" for label, value in timings.items()), flush=True)
        print(f"a new object is shown after {measure_update_delay(page, options.kubeconfig, address):.2f} s")


if __name__ == "__main__":
    main()
