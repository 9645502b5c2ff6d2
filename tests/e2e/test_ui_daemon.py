"""The web page against a daemon on each runtime: logs, the shell, and a restart."""

import os
import re
import signal

import pytest
from playwright.sync_api import expect

from tests.e2e.browser import launch_chromium, open_page, show_screen
from tests.e2e.images import IMAGE

pytestmark = [pytest.mark.e2e, pytest.mark.nightly]

IDLE = "trap exit TERM; while true; do sleep 1; done"
FALSE_CLAIMS = re.compile("does not exist|does not know|There (is|are|were) no (?!endpoints)|do not have permission")
NOT_LOADED = re.compile("Loading…|Waiting for the server|does not answer|could not be loaded")
DEPLOYMENT = "object/apps/v1/deployments/default/web"
SCREENS = {
    "?ns=default": ("service/lonely", "service/after"),
    "map?ns=default": ("lonely", "after"),
    "workloads": ("1/1", "2/2"),
    "browse/-/v1/services": ("lonely", "after"),
    "nodes": ("node-1", "after:PreferNoSchedule"),
    "events?ns=default": ("from 0 to 1", "from 1 to 2"),
    "timeline?ns=default": ("service/lonely", "service/after"),
    "browse": ("ConfigMap", "ConfigMap"),
    "actors": ("control-plane", "control-plane"),
    "create": ("apiVersion", "apiVersion"),
    "object/-/v1/services/default/lonely": ("has no endpoints", "has no endpoints"),
    DEPLOYMENT: ("1 of 1 ready", "2 of 2 ready"),
    f"{DEPLOYMENT}?tab=Why": ("created deployment/web", "replicas"),
    f"{DEPLOYMENT}?tab=Pods": ("node-1", re.compile("Restarts.*web-.*web-")),
    f"{DEPLOYMENT}?tab=Logs": ("1 lines", "2 lines"),
    f"{DEPLOYMENT}?tab=Revisions": ("current", "current"),
    f"{DEPLOYMENT}?tab=Events": ("from 0 to 1", "from 1 to 2"),
    f"{DEPLOYMENT}?tab=History": ("status too", "replicas: 2"),
    f"{DEPLOYMENT}?tab=YAML": ("name: web", "name: web"),
}
"""The address of each screen, with a text that it shows before the restart and one that it shows at the end."""


@pytest.fixture(scope="module")
def browser():
    with launch_chromium() as chromium:
        yield chromium


@pytest.fixture(scope="module")
def page(browser, daemon):
    page = open_page(browser)
    page.goto(daemon.podium("ui", "--print").strip())
    expect(page.get_by_role("navigation", name="Screens")).to_be_visible()
    return page


def get_image(runtime):
    return IMAGE if runtime == "docker" else "podium/sh"


def show_pod(page, space, tab, *scripts, **spec):
    containers = [
        {"name": f"c{number}", "image": get_image(space.runtime), "command": ["sh", "-c", script]}
        for number, script in enumerate(scripts)
    ]
    spec |= {"containers": containers, "restartPolicy": "Never", "terminationGracePeriodSeconds": 0}
    space.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "app"}, "spec": spec})
    if "nodeSelector" not in spec:
        space.wait("a started pod", lambda: space.json("get", "pod", "app")["status"]["phase"] != "Pending")
    show_screen(page, f"object/-/v1/pods/{space.namespace}/app?tab={tab}")


def build_counter(lines):
    return f"i=0; while test $i -lt {lines}; do i=$((i+1)); echo line $i; done"


def download_log(page):
    with page.expect_download() as download:
        page.get_by_role("button", name="Download").click()
    return [line.split(" ", 2)[2] for line in download.value.path().read_text().splitlines()]


def test_search_and_download_cover_the_whole_log_with_its_last_line(page, space):
    show_pod(page, space, "Logs", f"echo ERROR early; {build_counter(3000)}; printf 'panic: no newline'; exit 1")
    with page.expect_websocket(lambda socket: "sinceTime" in socket.url) as resumed:
        expect(page.get_by_text("3,002 lines")).to_be_visible()
    if not resumed.value.is_closed():
        resumed.value.wait_for_event("close")
    page.wait_for_timeout(300)  # The repeated lines must have no visible effect.
    assert download_log(page) == space("logs", "app").splitlines()
    page.get_by_label("Filter lines").fill("error")
    expect(page.locator(".line")).to_have_text([re.compile("ERROR early")])
    expect(page.get_by_text("Times are in UTC.")).to_be_visible()


def test_a_cut_log_says_so_and_choosing_containers_doubles_no_line(page, space):
    show_pod(page, space, "Logs", build_counter(50_001), "echo one", "echo two", "echo three")
    cut = page.get_by_text("app/c0: only the last 50,000 lines are shown, searched and downloaded")
    for choice, lines, is_cut in (("app/c0", "50,001", False), ("app/c1", "1", False), ("", "50,003", True)):
        page.get_by_label("Container").select_option(choice)
        expect(page.get_by_text(f"{lines} lines", exact=True)).to_be_visible()
        expect(cut).to_be_visible(visible=is_cut)
    page.get_by_label("before the last restart").check()
    expect(page.get_by_text(re.compile('previous terminated container "c0"'))).to_be_visible()


def test_a_long_log_shows_its_end_first_and_is_downloaded_only_when_it_is_whole(page, space):
    tab = page.context.new_page()
    tab.route_web_socket(re.compile("tailLines=200001"), lambda socket: None)
    show_pod(page, space, "Overview", build_counter(5000))
    space.wait("a completed pod", lambda: space.json("get", "pod", "app")["status"]["phase"] == "Succeeded")
    tab.goto(page.url.replace("Overview", "Logs"))
    expect(tab.get_by_text("1,000 lines so far. Loading the rest…")).to_be_visible()
    expect(tab.locator(".line").last).to_contain_text("line 5000")
    expect(tab.get_by_role("button", name="Download")).to_be_disabled()
    tab.close()
    page.get_by_role("link", name="Logs").click()
    assert len(download_log(page)) == 5000
    expect(page.get_by_text("rotates")).to_have_count(0)


def test_a_rotated_log_says_that_its_start_may_be_gone(page, space):
    show_pod(page, space, "Overview", f"echo first; {build_counter(6000).replace('line', 'x' * 4000)}")
    space.wait("a completed pod", lambda: space.json("get", "pod", "app")["status"]["phase"] == "Succeeded")
    page.get_by_role("link", name="Logs").click()
    expect(page.get_by_text("its node rotates it, which may have removed its start")).to_be_visible()
    assert "first" not in download_log(page)


def test_the_page_says_that_it_is_stale_while_the_daemon_is_paused(page, daemon):
    show_screen(page, "nodes")
    expect(page.get_by_role("link", name="node-1")).to_be_visible()
    pid = daemon.record().pid
    os.kill(pid, signal.SIGSTOP)
    try:
        expect(page.get_by_role("alert")).to_contain_text("What you see is stale", timeout=20_000)
    finally:
        os.kill(pid, signal.SIGCONT)
    expect(page.get_by_role("alert")).to_have_count(0)


def test_the_server_says_why_there_is_no_log_and_no_shell(page, space):
    show_pod(page, space, "Logs", IDLE, nodeSelector={"no": "where"})
    expect(page.get_by_text("app/c0: pod app does not have a host assigned")).to_be_visible()
    page.get_by_role("link", name="Shell").click()
    expect(page.locator(".xterm-rows")).to_contain_text("Not connected: pod app does not have a host assigned")


def test_a_shell_runs_commands_and_connects_again(page, space):
    show_pod(page, space, "Shell", IDLE)
    for number in (6, 7):
        page.get_by_role("textbox", name="Terminal input").press_sequentially(f"echo $(({number}*7))-answer; exit\n")
        expect(page.locator(".xterm-rows")).to_contain_text(f"{number * 7}-answer")
        page.get_by_role("button", name="Connect again").click()
        expect(page.locator(".xterm-rows")).not_to_contain_text("answer")


def test_every_screen_ends_with_the_current_state_after_a_restart(page, daemon):
    def open_tab(address):
        tab = page.context.new_page()
        tab.goto(f"https://127.0.0.1:{daemon.port}/ui/{address}")
        expect(tab.get_by_role("navigation", name="Screens")).to_be_visible()
        return tab

    script = ["--", "sh", "-c", f"echo started; {IDLE}"]
    daemon.kubectl("create", "deployment", "web", f"--image={get_image(daemon.runtime)}", *script)
    daemon.kubectl("create", "service", "clusterip", "lonely", "--tcp=80")
    before = {address: open_tab(address) for address in SCREENS}
    for address, tab in before.items():
        expect(tab.get_by_role("main")).to_contain_text(SCREENS[address][0])
    during = {address: open_tab("browse") for address in SCREENS}
    daemon.kill()
    for address, tab in during.items():
        show_screen(tab, address)
    for tab in (*before.values(), *during.values()):
        expect(tab.locator(".lost[role=alert]")).to_be_visible()
        expect(tab.locator("body")).not_to_contain_text(FALSE_CLAIMS)
    daemon.up()
    daemon.kubectl("create", "service", "clusterip", "after", "--tcp=80")
    daemon.kubectl("taint", "node", "node-1", "after:PreferNoSchedule")
    daemon.kubectl("scale", "deployment/web", "--replicas=2")
    for moment, tabs in (("before", before), ("during", during), ("after", {})):
        for address, (_, text) in SCREENS.items():
            tab, failure = tabs.get(address) or open_tab(address), f"{address}, opened {moment} the restart"
            expect(tab.locator(".menu + *"), failure).to_contain_text(text)
            expect(tab.locator("body"), failure).not_to_contain_text(NOT_LOADED)
            tab.close()
