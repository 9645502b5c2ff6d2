"""The web page in a real browser, against a daemon that runs processes."""

import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Browser, Page, expect

from orchestrator import Cluster
from tests.e2e.browser import (
    MARKUP,
    create_login_link,
    launch_chromium,
    list_accessibility_violations,
    open_page,
)
from tests.e2e.daemon import CommandFailed, Daemon

pytestmark = pytest.mark.e2e

WEB = f"""
apiVersion: apps/v1
kind: Deployment
metadata: {{name: web, annotations: {{note: "{MARKUP}"}}}}
spec:
  replicas: 3
  selector: {{matchLabels: {{app: web}}}}
  template:
    metadata: {{labels: {{app: web}}}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          image: podium/sh
          command: [sh, -c, 'echo "$HOSTNAME says {MARKUP}"; while true; do sleep 1; done']
"""


@pytest.fixture(scope="module")
def daemon(newest_kubectl: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Daemon]:
    instance = Daemon(tmp_path_factory.mktemp("ui"), "process", newest_kubectl, nodes=2)
    config = instance.data_dir / "named.yaml"
    config.write_text("name: staging")
    instance.up("--config", str(config))
    try:
        instance.kubectl("apply", "-f", "-", stdin=WEB)
        instance.kubectl("rollout", "status", "deployment/web", "--timeout=60s")
        yield instance
    finally:
        try:
            instance.down()
        except CommandFailed:
            pass


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    with launch_chromium() as chromium:
        yield chromium


def are_pods_settled(daemon: Daemon) -> bool:
    """Every pod runs, and none is being deleted."""
    pods = daemon.json("get", "pods")["items"]
    return all(pod["status"]["phase"] == "Running" and "deletionTimestamp" not in pod["metadata"] for pod in pods)


def log_in(browser: Browser, daemon: Daemon, *arguments: str, width: int = 1280) -> Page:
    """A page that is logged in by the link of ``podium ui``."""
    page = open_page(browser, width)
    daemon.wait("settled pods", lambda: are_pods_settled(daemon))
    page.goto(daemon.podium("ui", "--print", "--kubeconfig", str(daemon.kubeconfig), *arguments).strip())
    expect(page.get_by_role("navigation", name="Screens")).to_be_visible()
    return page


@pytest.fixture
def page(browser: Browser, daemon: Daemon) -> Iterator[Page]:
    logged_in = log_in(browser, daemon)
    yield logged_in
    logged_in.context.close()


def open_workload(page: Page, tab: str = "") -> None:
    page.get_by_role("link", name="Workloads", exact=True).click()
    page.get_by_role("link", name="web", exact=True).click()
    if tab:
        page.get_by_role("navigation", name="Views of this object").get_by_role("link", name=tab, exact=True).click()


def test_a_login_whose_response_is_lost_is_repeated(browser: Browser, daemon: Daemon) -> None:
    lost_statuses = []

    def lose_response(route):
        lost_statuses.append(route.fetch().status)
        route.abort()

    page = open_page(browser)
    page.route("**/ui/session", lose_response, times=1)
    page.goto(daemon.podium("ui", "--print").strip())
    expect(page.get_by_role("navigation", name="Screens")).to_be_visible()
    assert lost_statuses == [200]
    page.context.close()


def test_the_page_names_the_cluster(page: Page) -> None:
    expect(page.get_by_test_id("cluster")).to_have_text("Cluster staging")
    expect(page).to_have_title("Now · staging · Podium")


def test_a_deployment_is_scaled_and_rolled_back(page: Page, daemon: Daemon) -> None:
    open_workload(page)
    expect(page.get_by_test_id("ready")).to_have_text("3")
    page.get_by_label("Number of replicas").fill("7")
    page.get_by_role("button", name="Scale").click()
    expect(page.get_by_test_id("ready")).to_have_text("7")  # without reloading
    daemon.kubectl("set", "env", "deployment/web", "COLOUR=blue")
    page.get_by_role("link", name="Revisions", exact=True).click()
    expect(page.get_by_role("row")).to_have_count(3)
    page.get_by_role("button", name="Roll back").click()
    page.get_by_role("dialog").get_by_role("button", name="Roll back").click()
    expect(page.get_by_role("row").nth(1)).to_contain_text("3")
    template = json.loads(daemon.kubectl("get", "deployment", "web", "-o", "json"))["spec"]["template"]
    assert "env" not in template["spec"]["containers"][0]
    daemon.kubectl("scale", "deployment/web", "--replicas=3")


def test_the_logs_of_all_pods_are_merged_and_stay_text(page: Page) -> None:
    title = page.title()
    open_workload(page, "Logs")
    lines = page.get_by_role("log", name="Log lines")
    expect(lines.locator(".line", has_text=MARKUP).nth(2)).to_be_visible()
    page.get_by_role("link", name="Overview").click()
    expect(page.get_by_text(f"note={MARKUP}")).to_be_visible()
    assert page.locator("img").count() == 0
    assert page.title() != "1"
    assert title


def test_a_command_runs_in_the_shell(page: Page) -> None:
    open_workload(page)
    page.get_by_role("link", name=re.compile("^web-.*")).first.click()
    page.get_by_role("link", name="Shell").click()
    terminal = page.get_by_role("textbox", name="Terminal input")
    terminal.press_sequentially("echo $((6*7))-answer")
    terminal.press("Enter")
    expect(page.locator(".xterm-rows, .xterm-accessibility").first).to_contain_text("42-answer")


def test_an_edit_survives_a_conflict(page: Page, daemon: Daemon) -> None:
    daemon.kubectl("create", "configmap", "colours", "--from-literal=sky=blue")
    page.goto(page.url.split("/ui/")[0] + "/ui/object/-/v1/configmaps/default/colours?tab=YAML")
    editor = page.get_by_role("textbox", name="YAML")
    expect(editor).to_contain_text("sky: blue")
    page.get_by_text("sky: blue").click()
    page.keyboard.press("End")
    page.keyboard.type("ish")
    daemon.kubectl("patch", "configmap", "colours", "-p", '{"data":{"grass":"green"}}')
    page.get_by_role("button", name="Review").click()
    expect(page.get_by_role("alert")).to_contain_text("the object has been modified")
    page.get_by_role("button", name="Update").click()
    expect(editor).to_contain_text("grass: green")
    page.get_by_role("button", name="Review").click()
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_text("Saved.")).to_be_visible()
    assert json.loads(daemon.kubectl("get", "configmap", "colours", "-o", "json"))["data"] == {
        "grass": "green",
        "sky": "blueish",
    }


def test_a_pod_is_traced_to_its_deployment_and_its_node(page: Page) -> None:
    open_workload(page, "Pods")
    page.get_by_role("link", name=re.compile("^web-")).first.click()
    page.get_by_role("link", name="Why", exact=True).click()
    steps = page.get_by_role("list", name="How it came to this")
    expect(steps).to_contain_text(re.compile(r"the scheduler bound pod/web-\S+ to node-\d"))
    expect(page.get_by_role("heading", name=re.compile(r"^Why node-\d"))).to_be_visible()
    expect(page.locator(".chain svg > path").first).to_be_attached()
    steps.get_by_role("link", name="deployment/web").first.click()
    expect(page.get_by_test_id("ready")).to_be_visible()


def test_two_revisions_of_a_namespace_are_compared(page: Page, daemon: Daemon) -> None:
    def run_for_revision(*arguments: str) -> str:
        return daemon.kubectl(*arguments, "-n", "past", "-o", "jsonpath={.metadata.resourceVersion}")

    daemon.kubectl("create", "namespace", "past")
    first = run_for_revision("create", "configmap", "sky", "--from-literal=colour=blue")
    run_for_revision("patch", "configmap", "sky", "-p", json.dumps({"data": {"colour": MARKUP}}))
    last = run_for_revision("create", "configmap", "grass")
    page.goto(page.url.split("/ui/")[0] + "/ui/timeline?ns=past")
    page.get_by_label(f"from revision {first}").check()
    expect(page.get_by_text("no longer recorded")).to_have_count(0)
    page.get_by_label(f"to revision {last}").check()
    page.reload()  # the address has the choice
    expect(page.get_by_role("button", name="configmap/grass created")).to_be_visible()
    page.get_by_role("button", name="configmap/sky changed").click()
    expect(page.get_by_role("textbox", name="YAML")).to_contain_text(MARKUP)
    expect(page.locator(".cm-deletedChunk", has_text="blue")).to_be_visible()
    page.get_by_role("link", name="configmap/sky").first.click()
    page.get_by_role("link", name="History", exact=True).click()
    expect(page.locator(".cm-deletedChunk", has_text="blue")).to_be_visible()


def test_a_simulated_node_loses_its_power_and_time_passes(browser: Browser, capsys: pytest.CaptureFixture[str]) -> None:
    with Cluster.start(nodes=2, serve=True, clock="virtual") as cluster:
        page = open_page(browser)
        page.goto(create_login_link(cluster))
        page.get_by_role("link", name="Nodes", exact=True).click()
        page.get_by_role("link", name="node-2").click()
        page.get_by_role("button", name="Power off").click()
        page.get_by_role("dialog").get_by_role("button", name="Power off").click()
        expect(page.get_by_role("button", name="Power on")).to_be_visible()
        page.get_by_role("link", name="Nodes", exact=True).click()
        page.get_by_role("button", name="+ 10 minutes").click()
        expect(page.get_by_role("row", name="node-2")).to_contain_text("unreachable")
        expect(page.get_by_role("row", name="node-2").locator("time")).to_have_text("10m")
        page.get_by_role("button", name="+ 1 hour").click()
        expect(page.get_by_role("row", name="node-2").locator("time")).to_have_text("70m")
        page.get_by_role("link", name="Timeline").click()
        expect(page.get_by_text("Older changes are no longer recorded")).to_be_visible()
        page.context.close()
        assert cluster.cluster.off == {"node-2"}
    assert "stop crashed" not in capsys.readouterr().out


def test_a_node_is_drained(page: Page, daemon: Daemon) -> None:
    page.get_by_role("link", name="Nodes", exact=True).click()
    page.get_by_role("link", name="node-2").click()
    page.get_by_role("button", name="Drain").click()
    page.get_by_role("dialog").get_by_role("button", name="Drain").click()
    expect(page.get_by_role("status")).to_have_text("No pod is left that could leave.")
    pods = json.loads(daemon.kubectl("get", "pods", "-o", "json"))["items"]
    assert {pod["spec"]["nodeName"] for pod in pods if "deletionTimestamp" not in pod["metadata"]} == {"node-1"}
    page.get_by_role("button", name="Uncordon").click()
    expect(page.get_by_role("button", name="Cordon", exact=True)).to_be_visible()


def test_a_reader_is_offered_no_changes(browser: Browser, daemon: Daemon) -> None:
    daemon.kubectl("create", "serviceaccount", "reader")
    daemon.kubectl("create", "clusterrolebinding", "reader", "--clusterrole=view", "--serviceaccount=default:reader")
    page = open_page(browser)
    context = page.context
    page.goto(f"https://127.0.0.1:{daemon.port}/ui/object/apps/v1/deployments/default/web")
    page.get_by_label("Or paste a bearer token").fill(daemon.kubectl("create", "token", "reader").strip())
    page.get_by_role("button", name="Log in").click()
    expect(page.get_by_test_id("ready")).to_be_visible()
    expect(page.get_by_text("system:serviceaccount:default:reader")).to_be_visible()
    page.wait_for_load_state("networkidle")
    for name in ("Scale", "Restart", "Pause", "Delete"):
        expect(page.get_by_role("button", name=name, exact=True)).to_have_count(0)
    expect(page.get_by_role("link", name="Create", exact=True)).to_have_count(0)
    with page.expect_response("**/podium/v1/logout") as logout:
        page.get_by_role("button", name="Log out").click()
    expect(page.get_by_label("Or paste a bearer token")).to_be_visible()
    credentials = {"Authorization": logout.value.request.headers["authorization"]}
    assert context.request.get(f"https://127.0.0.1:{daemon.port}/api/v1/pods", headers=credentials).status == 401
    context.close()


@pytest.mark.nightly_except(390)
@pytest.mark.parametrize("width", [1280, 390])
def test_the_screens_are_accessible_and_fit(browser: Browser, daemon: Daemon, width: int) -> None:
    page = log_in(browser, daemon, width=width)
    web = "object/apps/v1/deployments/default/web"
    tabs = (f"{web}?tab=Why", f"{web}?tab=History&status=true")
    for screen in ("", "workloads", "nodes", "timeline", "browse", "actors", web, *tabs):
        page.goto(page.url.split("/ui/")[0] + f"/ui/{screen}")
        page.get_by_role("heading", level=1).wait_for()
        page.wait_for_timeout(500)
        assert list_accessibility_violations(page) == [], screen
        assert page.evaluate("document.documentElement.scrollWidth <= innerWidth"), f"{screen} is wider than the view"
    page.context.close()
