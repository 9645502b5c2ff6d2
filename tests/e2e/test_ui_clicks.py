"""A double click on a button of the web page has the effect of one click."""

import re

import pytest
from playwright.sync_api import expect

from orchestrator import Cluster
from tests.diagnostics.parts import MINUTELY_CRONJOB, object_
from tests.e2e.browser import get_button, get_editor, launch_chromium, log_in_as_admin, run_podium, show_screen
from tests.ui.mistakes import build_deployment

pytestmark = [pytest.mark.e2e, pytest.mark.nightly]

DEPLOYMENT = "object/apps/v1/deployments/default/web"
READS = re.compile("selfsubject|/podium/v1/manifests/|dryRun")
"""The requests that store nothing, although they are no GET."""


class Clicker:
    """Makes the second click as late as it can come: when the first has had its effect on the page."""

    def __init__(self, page):
        self.page, self.writes = page, []
        page.on("request", self.record)

    def record(self, request):
        if request.method != "GET" and not READS.search(request.url):
            self.writes.append(request.method)

    def press(self, name, writes, effect):
        """Double-click a button. ``effect`` is a button or a locator that the first click makes appear."""
        page, dialog = self.page, self.page.get_by_role("dialog")
        effect = get_button(page, effect) if isinstance(effect, str) else effect
        self.writes.clear()
        get_button(dialog if dialog.count() else page, name).click()
        expect(effect).to_be_visible()
        page.mouse.down(click_count=2)
        page.mouse.up(click_count=2)
        expect(page.locator("[aria-busy=true], [aria-disabled=true]")).to_have_count(0)
        expect(effect).to_be_visible()
        expect(page.get_by_role("alert").filter(has_not_text="does not exist")).to_have_count(0)
        assert self.writes == writes.split(), name

    def confirm(self, name, writes, effect):
        self.press(name, "", self.page.get_by_role("dialog"))
        self.press(name, writes, effect)
        expect(self.page.get_by_role("dialog")).to_have_count(0)


def click_workload_buttons(page, clicker):
    show_screen(page, DEPLOYMENT)
    for title, replicas in (("One replica more", 3), ("One replica less", 1)):
        page.get_by_title(title).dblclick()
        expect(page.locator(".replicas .figure")).to_contain_text(f"of {replicas} ready")
    page.get_by_label("Number of replicas").fill("2")
    clicker.press("Scale", "PATCH", page.get_by_text("of 2 ready"))
    clicker.press("Pause", "PATCH", "Resume")
    clicker.press("Resume", "PATCH", "Pause")
    show_screen(page, f"{DEPLOYMENT}?tab=Revisions")
    clicker.confirm("Restart", "PATCH", "Roll back")
    clicker.confirm("Roll back", "PATCH", page.get_by_role("cell", name="3", exact=True))
    clicker.confirm("Delete", "DELETE", page.get_by_role("heading", name="Deployment web"))


def click_editor_buttons(page, clicker):
    show_screen(page, "create")
    get_editor(page).press("Control+a")
    page.keyboard.insert_text(object_("ConfigMap", "made"))
    clicker.press("Create", "POST", page.get_by_role("link", name="made"))
    show_screen(page, "object/-/v1/configmaps/default/made?tab=YAML")
    get_editor(page).press("Control+End")
    page.keyboard.insert_text("data: {a: b}")
    clicker.press("Review", "", "Save")
    clicker.press("Save", "PUT", page.get_by_text("Saved."))
    show_screen(page, "object/-/v1/secrets/default/login")
    get_button(page, "Edit key").click()
    page.get_by_label("Value of key").fill("new")
    clicker.press("Save", "PATCH", "Edit key")


def click_node_buttons(page, clicker):
    show_screen(page, "object/-/v1/nodes/-/node-2")
    clicker.press("Cordon", "PATCH", "Uncordon")
    clicker.press("Uncordon", "PATCH", "Cordon")
    clicker.confirm("Drain", "PATCH", "Dismiss")
    clicker.press("Dismiss", "", "Drain")
    clicker.confirm("Disconnect", "POST", "Power off")
    clicker.confirm("Power off", "POST", "Power on")
    clicker.press("Power on", "POST", "Power off")
    clicker.confirm("Power off", "POST", "Power on")
    show_screen(page, "nodes")
    clicker.press("Power on node-2", "POST", "+ 1 minute")
    for name in ("Crash the scheduler", "Delay the kubelets", "Heal all but lost power"):
        clicker.press(name, "POST", name)
    for name in ("+ 1 minute", "+ 10 minutes", "+ 1 hour"):
        clicker.press(name, "POST", name)


def test_a_double_click_on_each_button_that_writes_has_the_effect_of_one_click():
    with Cluster.start(nodes=2, serve=True, clock="virtual") as cluster, launch_chromium() as browser:
        cluster.apply(build_deployment("web", template="nodeName: node-1"))
        cluster.apply(object_("Secret", "login", "stringData: {key: old}"))
        cluster.apply(MINUTELY_CRONJOB)
        page = log_in_as_admin(browser, cluster)
        clicker = Clicker(page)
        show_screen(page, "object/batch/v1/cronjobs/default/nightly")
        clicker.press("Suspend", "PATCH", "Resume")
        clicker.press("Resume", "PATCH", "Suspend")
        clicker.press("Run now", "POST", page.get_by_role("heading", name="nightly-manual"))
        cluster.delete("cronjob/nightly")
        for click_buttons in (click_workload_buttons, click_editor_buttons, click_node_buttons):
            click_buttons(page, clicker)
        clicker.press("Log out", "POST", "Log in")
        page.get_by_label("Or paste a bearer token").fill(run_podium(cluster, "create", "token", "default"))
        clicker.press("Log in", "POST POST", "Log out")
