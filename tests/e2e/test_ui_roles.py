"""Every screen of the web page, for users with few permissions."""

import re
from pathlib import Path

import pytest
from playwright.sync_api import expect

from orchestrator import Cluster
from tests.diagnostics.parts import object_
from tests.e2e.browser import create_login_link, launch_chromium, run_podium, show_screen
from tests.support.grants import build_binding, build_role_without

pytestmark = [pytest.mark.e2e, pytest.mark.nightly]

OBJECTS = Path(__file__).with_name("ui_objects.yaml")
DEPLOYMENT = "object/apps/v1/deployments/shop/storefront"
SCREENS = {
    "?ns=shop": "nodes pods secrets configmaps services deployments events persistentvolumeclaims",
    "map?ns=shop": "pods secrets configmaps services deployments ingresses horizontalpodautoscalers",
    "workloads?ns=shop": "deployments statefulsets daemonsets jobs cronjobs",
    "nodes": "nodes",
    "events?ns=shop": "events",
    "timeline?ns=shop": "secrets deployments",
    "browse": "",
    "browse/-/v1/pods?ns=shop": "pods",
    "browse/-/v1/secrets?ns=shop": "secrets",
    "actors": "",
    "create?ns=shop": "",
    DEPLOYMENT: "deployments pods services horizontalpodautoscalers",
    f"{DEPLOYMENT}?tab=Why": "deployments",
    f"{DEPLOYMENT}?tab=Pods": "pods",
    f"{DEPLOYMENT}?tab=Logs": "pods",
    f"{DEPLOYMENT}?tab=Revisions": "replicasets",
    f"{DEPLOYMENT}?tab=Events": "events",
    f"{DEPLOYMENT}?tab=History": "deployments",
    f"{DEPLOYMENT}?tab=YAML": "deployments",
    "object/-/v1/pods/shop/ledger-0": "pods",
    "object/-/v1/services/shop/storefront": "services endpointslices pods ingresses",
    "object/-/v1/secrets/shop/database": "secrets pods deployments",
    "object/-/v1/persistentvolumeclaims/shop/receipts": "persistentvolumeclaims pods",
    "object/networking.k8s.io/v1/ingresses/shop/storefront": "ingresses services",
    "object/batch/v1/cronjobs/shop/report": "cronjobs jobs",
    "object/-/v1/nodes/-/node-1": "nodes pods",
    "object/-/v1/namespaces/-/shop": "namespaces pods resourcequotas limitranges",
}
"""The address of each screen, and the resources without which it must say that it lacks a permission."""
RESOURCES = sorted({resource for resources in SCREENS.values() for resource in resources.split()})
REFUSAL = re.compile("may not|do not have permission|that you may list")


@pytest.fixture(scope="module")
def cluster():
    with Cluster.start(nodes=2, serve=True) as started:
        started.apply(OBJECTS.read_text().rpartition("---")[0])
        yield started


@pytest.fixture(scope="module")
def browser():
    with launch_chromium() as chromium:
        yield chromium


@pytest.mark.parametrize("user", ["view", "edit", *RESOURCES])
def test_each_screen_loads_and_names_a_missing_permission(browser, cluster, user):
    """The user has the role of that name, or may do everything except with the resource of that name."""
    role = build_role_without(user) if user in RESOURCES else None
    binding = build_binding(f"no-{user}" if role else user, user=f"system:serviceaccount:default:{user}")
    cluster.apply(object_("ServiceAccount", user))
    cluster.apply([role, binding] if role else binding)
    with browser.new_context(ignore_https_errors=True) as context:
        page, errors = context.new_page(), []
        page.on("pageerror", lambda error: errors.append(error))
        page.on("response", lambda response: response.status == 500 and errors.append(response.url))
        page.goto(create_login_link(cluster).partition("#")[0])
        page.get_by_label("Or paste a bearer token").fill(run_podium(cluster, "create", "token", user))
        page.get_by_role("button", name="Log in").click()
        expect(page.get_by_role("navigation", name="Screens")).to_be_visible(timeout=30_000)
        lacking = {"view": {"secrets", "nodes"}, "edit": {"nodes"}}.get(user, {user})
        for address, resources in SCREENS.items():
            show_screen(page, address)
            main = page.get_by_role("main")
            expect(main, address).to_contain_text(REFUSAL if lacking & {*resources.split()} else "", timeout=30_000)
            expect(main, address).not_to_contain_text("Loading…", timeout=30_000)
            assert page.get_by_role("alert").all_text_contents() == [], address
        assert errors == []
