"""The main paths of the web page in Firefox ESR, against a daemon that runs processes."""

import base64

import pytest

from tests.e2e.daemon import Daemon
from tests.e2e.firefox import END_OF_TEXT, ENTER, SELECT_ALL, launch_firefox

pytestmark = [pytest.mark.e2e, pytest.mark.nightly]

EDITOR = "//*[@role='textbox' and @aria-label='YAML']"
DEPLOYMENT = "object/apps/v1/deployments/default/web"
SCREENS = {
    "map?ns=default": "1/1 ready",
    "workloads?ns=default": "web",
    "browse/-/v1/pods?ns=default": "web-",
    "nodes": "Ready",
    "events?ns=default": "Scaled up replica set web-",
    "timeline?ns=default": "deployment/web created",
    "actors": "control-plane",
    f"{DEPLOYMENT}?tab=Why": "created deployment/web",
    f"{DEPLOYMENT}?tab=Logs": "ready to serve",
}
"""The address of a screen, and a text that it shows."""


@pytest.fixture(scope="module")
def daemon(newest_kubectl, tmp_path_factory):
    instance = Daemon(tmp_path_factory.mktemp("firefox"), "process", newest_kubectl, nodes=1)
    instance.up()
    try:
        command = ("sh", "-c", "trap exit TERM; echo ready to serve; while true; do sleep 1; done")
        instance.kubectl("create", "deployment", "web", "--image=podium/sh", "--", *command)
        instance.kubectl("rollout", "status", "deployment/web", "--timeout=60s")
        yield instance
    finally:
        instance.down()


@pytest.fixture(scope="module")
def firefox(daemon):
    with launch_firefox() as browser:
        browser.open(daemon.podium("ui", "--print", "--kubeconfig", str(daemon.kubeconfig)).strip())
        browser.wait_for_text("Workloads", "//nav")
        yield browser


def show_screen(firefox, address):
    firefox.open(f"{firefox.send('/url', method='GET').partition('/ui/')[0]}/ui/{address}")


@pytest.mark.parametrize("address", SCREENS)
def test_a_screen_shows_the_cluster(firefox, address):
    show_screen(firefox, address)
    firefox.wait_for_text(SCREENS[address])


def test_a_command_runs_in_the_shell(firefox, daemon):
    name = daemon.json("get", "pods")["items"][0]["metadata"]["name"]
    show_screen(firefox, f"object/-/v1/pods/default/{name}?tab=Shell")
    firefox.type("//textarea[@aria-label='Terminal input']", f"echo $((6*7))-answer{ENTER}")
    firefox.wait_for_text("42-answer")


def test_an_uploaded_object_is_edited_merged_and_deleted(firefox, daemon, tmp_path):
    file = tmp_path / "map.json"
    file.write_text('{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "sky"}, "data": {"a": "0o644"}}')
    show_screen(firefox, "create")
    firefox.type("//input[@type='file']", str(file))
    firefox.wait_for_text("0o644", EDITOR)
    firefox.press_button("Create")
    firefox.click("//*[@role='status']//a[.='sky']")
    firefox.click("//a[.='YAML']")
    firefox.type(EDITOR, END_OF_TEXT, "immutable: false")
    daemon.kubectl("patch", "configmap", "sky", "-p", '{"data": {"b": "theirs"}}')
    for button in ("Update", "Review", "Save"):
        firefox.press_button(button)
    firefox.wait_for_text("Saved.")
    stored = daemon.json("get", "configmap", "sky")
    assert (stored["data"], stored["immutable"]) == ({"a": "0o644", "b": "theirs"}, False)
    firefox.press_button("Delete")
    firefox.click("//dialog//button[.='Delete']")
    firefox.wait_for_text("does not exist")


def test_a_value_of_a_secret_is_edited(firefox, daemon):
    daemon.kubectl("create", "secret", "generic", "login", "--from-literal=password=old")
    show_screen(firefox, "object/-/v1/secrets/default/login")
    firefox.press_button("Edit")
    firefox.type("//textarea", SELECT_ALL, "new")
    firefox.press_button("Save")
    firefox.wait_for_text("Edit", "//button")
    assert base64.b64decode(daemon.json("get", "secret", "login")["data"]["password"]) == b"new"


def test_a_deployment_is_scaled(firefox, daemon):
    show_screen(firefox, DEPLOYMENT)
    firefox.type("//input[@aria-label='Number of replicas']", SELECT_ALL, "2")
    firefox.press_button("Scale")
    firefox.wait_for_text("2", "//*[@data-testid='ready']")
    daemon.kubectl("scale", "deployment/web", "--replicas=1")
