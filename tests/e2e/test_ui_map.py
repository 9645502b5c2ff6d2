"""The map of a namespace in a real browser."""

import re

import pytest
from playwright.sync_api import expect

from orchestrator import Cluster
from tests.diagnostics.parts import join_manifests, object_
from tests.e2e.browser import launch_chromium, list_accessibility_violations, log_in_as_admin, show_screen
from tests.e2e.gateway_definitions import definition
from tests.ui.mistakes import MISTAKES, build_application, build_autoscaler, build_deployment, build_ingress

pytestmark = pytest.mark.e2e


@pytest.fixture(scope="module")
def cluster():
    with Cluster.start(nodes=2, serve=True) as started:
        started.apply(definition("HTTPRoute", "Namespaced"))
        started.wait("customresourcedefinition/httproutes.gateway.networking.k8s.io", "Established")
        yield started


@pytest.fixture(scope="module")
def page(cluster):
    with launch_chromium() as browser:
        yield log_in_as_admin(browser, cluster)


def show_map(page, cluster, namespace, *manifests):
    cluster.apply(object_("Namespace", namespace))
    cluster.apply(join_manifests(*manifests), namespace=namespace)
    show_screen(page, f"map?ns={namespace}")


def get_card(page, title):
    return page.locator(f'[data-node="{title}"]')


def test_each_mistake_is_shown_at_its_link_until_it_is_repaired(page, cluster):
    show_map(page, cluster, "mistakes", *(mistake.manifests for mistake in MISTAKES))
    for source, target, answer, *_ in MISTAKES:
        expect(page.locator(f'.broken[data-link="{source} {target}"]')).to_be_visible()
        expect(get_card(page, source).locator(f'[data-target="{target}"]')).to_contain_text(answer)
    expect(page.get_by_role("status")).to_contain_text("10 broken links")
    cluster.apply(join_manifests(*(mistake.repair for mistake in MISTAKES)), namespace="mistakes")
    for source, target, *_, repaired_target in MISTAKES:
        expect(page.locator(f'[data-link="{source} {repaired_target or target}"]:not(.broken)')).to_be_visible()
    expect(page.get_by_role("status")).not_to_contain_text("broken link")


def test_the_keyboard_follows_links_and_opens_the_answer(page, cluster):
    show_map(page, cluster, "keys", build_application("shop", container="envFrom: [{secretRef: {name: token}}]"))
    page.get_by_role("group", name="deployment/shop").get_by_role("button", expanded=True).focus()
    for key, title in (("Tab", "service/shop"), ("ArrowRight", "deployment/shop"), ("ArrowRight", "secret/token")):
        page.keyboard.press(key)
        expect(get_card(page, title)).to_be_focused()
    page.keyboard.press("Enter")
    expect(page.get_by_label("Selected object")).to_contain_text("Next: Create secret/token in keys")
    page.keyboard.press("Escape")
    expect(get_card(page, "secret/token")).to_be_focused()
    page.keyboard.press("ArrowLeft")
    page.keyboard.press("Enter")
    expect(page.get_by_label("Selected object")).to_be_focused()
    page.keyboard.press("Tab")
    page.keyboard.press("Enter")
    expect(page.get_by_test_id("ready")).to_have_text("0")


def test_a_long_name_takes_the_free_width_and_wraps_without_it(page, cluster):
    name = "shop-application-controller-metrics"
    show_map(page, cluster, "names", build_application(name))
    label = get_card(page, f"deployment/{name}").locator("strong")
    for width, line_counts in (600, (2, 3)), (1280, (1,)):
        page.set_viewport_size({"width": width, "height": 900})
        expect(label).to_have_css("height", re.compile("|".join(f"^{17 * count}px" for count in line_counts)))
        assert label.evaluate("label => label.scrollWidth <= label.clientWidth")


def test_pointing_at_a_card_or_focusing_it_highlights_only_its_links(page, cluster):
    application = build_application("shop", container="envFrom: [{secretRef: {name: token}}]")
    show_map(page, cluster, "links", application, build_autoscaler("gone"))
    expect(get_card(page, "deployment/gone")).to_contain_text("missing")
    active = page.locator("[data-link].active")
    get_card(page, "secret/token").focus()
    expect(active).to_have_attribute("data-link", "deployment/shop secret/token")
    get_card(page, "service/shop").hover()
    expect(active).to_have_attribute("data-link", "service/shop deployment/shop")
    expect(page.locator('[data-link="deployment/shop secret/token"]')).to_have_css("opacity", "0.2")
    page.mouse.move(0, 0)
    expect(active).to_have_attribute("data-link", "deployment/shop secret/token")


@pytest.mark.nightly
@pytest.mark.parametrize(("scheme", "width"), [("dark", 390), ("light", 1280)])
def test_the_map_is_accessible_and_fits(page, cluster, scheme, width):
    page.emulate_media(color_scheme=scheme)
    page.set_viewport_size({"width": width, "height": 900})
    show_map(page, cluster, scheme, MISTAKES[0].manifests)
    get_card(page, "pods/app=kart").click()
    expect(page.get_by_label("Selected object")).to_be_visible()
    assert list_accessibility_violations(page) == []
    assert page.evaluate("document.documentElement.scrollWidth <= innerWidth")


@pytest.mark.nightly
def test_a_hundred_workloads_that_share_objects_become_tiles_below_the_problem(page, cluster):
    names = [f"app-{number}" for number in range(100)]
    applications = [build_application(name, container="envFrom: [{configMapRef: {name: common}}]") for name in names]
    show_map(
        page, cluster, "large", object_("ConfigMap", "common"), *applications, build_ingress("all", *names, "gone")
    )
    expect(page.get_by_role("button", expanded=False)).to_have_count(100)
    expect(page.get_by_role("group").first).to_contain_text("service/gone, which does not exist")
    group = page.get_by_role("group", name="deployment/app-42")
    group.get_by_role("button").click()
    expect(group.locator(".map-card strong")).to_have_text(["all", "app-42", "app-42", "common"])
    page.get_by_label("Search the map").fill("app-77")
    expect(page.get_by_role("group")).to_have_count(1)
    expect(get_card(page, "deployment/app-77")).to_be_visible()


@pytest.mark.nightly
def test_in_one_large_application_the_badge_leads_to_the_broken_link_and_a_search_hides_the_rest(page, cluster):
    def build_link(number):
        sources = ", ".join(f"{{configMapRef: {{name: shared-{number + step}}}}}" for step in (0, 1))
        deployment = build_deployment(f"app-{number}", more="replicas: 0", container=f"envFrom: [{sources}]")
        return join_manifests(deployment, object_("ConfigMap", f"shared-{number}"))

    show_map(page, cluster, "chain", *map(build_link, range(49)))
    expect(page.locator(".map-card")).to_have_count(99)
    page.get_by_label("Search the map").fill("app-17")
    expect(page.locator(".map-card strong")).to_have_text(["app-17", "shared-17", "shared-18"])
    page.get_by_role("button", name="1 broken link").click()
    expect(page.locator(".map-card")).to_have_count(99)
    expect(get_card(page, "deployment/app-48")).to_be_in_viewport()
    expect(page.get_by_label("Selected object")).to_contain_text("shared-49")
