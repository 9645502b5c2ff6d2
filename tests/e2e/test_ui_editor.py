"""The YAML editor, and screens that are visited twice or get their responses late."""

import re
from contextlib import contextmanager

import pytest
from playwright.sync_api import expect

from orchestrator import Cluster
from tests.diagnostics.parts import definition, object_
from tests.e2e.browser import MARKUP, get_editor, launch_chromium, log_in_as_admin, show_screen
from tests.ui.mistakes import build_application

pytestmark = pytest.mark.e2e

NAMES = ("first", "second")
WIDGET_FIELDS = f"properties: {{power: {{type: string, enum: ['on', 'off'], description: '{MARKUP}'}}}}"
WIDGET = "apiVersion: example.com/v1\nkind: Widget\n"
POD = "apiVersion: v1\nkind: Pod\n"
CLAIM = "apiVersion: v1\nkind: PersistentVolumeClaim\n"
ROLE = "apiVersion: rbac.authorization.k8s.io/v1\nkind: Role\n"
SCALER = "apiVersion: autoscaling/v2\nkind: HorizontalPodAutoscaler\nmetadata: {namespace: first}\n"
DEPLOYMENT = "object/apps/v1/deployments/NAME/NAME"
SCREENS = {
    "?ns=NAME": "service/NAME in NAME",
    "map?ns=NAME": "Deployment NAME 1/1 ready",
    "workloads?ns=NAME": "NAME",
    "browse/-/v1/pods?ns=NAME": "NAME-",
    "nodes": "node-1",
    "events?ns=NAME": "Scaled up replica set NAME-",
    "timeline?ns=NAME": "deployment/NAME created",
    "browse": "ConfigMap",
    "actors": "control-plane",
    "create?ns=NAME": "apiVersion",
    DEPLOYMENT: "Scale",
    f"{DEPLOYMENT}?tab=Why": "created deployment/NAME",
    f"{DEPLOYMENT}?tab=Pods": "NAME-",
    f"{DEPLOYMENT}?tab=Logs": "NAME-",
    f"{DEPLOYMENT}?tab=Revisions": "app:1",
    f"{DEPLOYMENT}?tab=Events": "Scaled up replica set NAME-",
    f"{DEPLOYMENT}?tab=History": "status too",
    f"{DEPLOYMENT}?tab=YAML": "name: NAME",
}
"""The address of each screen, and a text that appears when its responses have arrived."""


@pytest.fixture(scope="module")
def cluster():
    with Cluster.start(nodes=1, serve=True) as started:
        started.apply(definition("widgets").replace("x-kubernetes-preserve-unknown-fields: true", WIDGET_FIELDS))
        for name in NAMES:
            started.apply(object_("Namespace", name))
            started.apply(build_application(name), namespace=name)
            started.apply(object_("ConfigMap", name, f"data: {{sky: {name}}}"))
        yield started


@pytest.fixture(scope="module")
def browser():
    with launch_chromium() as chromium:
        yield chromium


@pytest.fixture(scope="module")
def page(browser, cluster):
    return log_in_as_admin(browser, cluster)


@contextmanager
def holding_requests(page, pattern):
    """Hold back the matching requests until the block ends. The block must cause such a request."""
    page.route(re.compile(pattern), lambda route: None)
    with page.expect_request(re.compile(pattern)):
        yield
    page.unroute(re.compile(pattern))


def append_to_value(page, value, text):
    get_editor(page).get_by_text(f"sky: {value}").click()
    page.keyboard.press("End")
    page.keyboard.type(text)
    expect(get_editor(page)).to_contain_text(f"sky: {value}{text}")


def write_manifest(page, text):
    """Replace the text of a new manifest. The cursor is left at ``^``, which must be in the last line."""
    show_screen(page, "create")
    page.get_by_label("New objects").get_by_role("textbox", name="YAML").press("Control+a")
    page.keyboard.insert_text(text.replace("^", ""))
    for _ in text.partition("^")[2]:
        page.keyboard.press("ArrowLeft")


@pytest.mark.nightly
@pytest.mark.parametrize("seed", [1, 2, 3, 4])
def test_each_screen_works_on_the_first_and_second_visit(browser, cluster, seed):
    page, errors = log_in_as_admin(browser, cluster, seed), []
    page.on("pageerror", lambda error: errors.append(error))
    for name in NAMES:
        for address, text in SCREENS.items():
            show_screen(page, address.replace("NAME", name))
            expect(page.get_by_role("main")).to_contain_text(text.replace("NAME", name))
            expect(page.get_by_text("Loading…").or_(page.get_by_role("alert"))).to_have_count(0)
        get_editor(page).press_sequentially("#typed")
        expect(get_editor(page)).to_contain_text("#typed")
    assert errors == []
    page.context.close()


def test_the_editor_accepts_typing_when_the_permissions_arrive_last(page):
    for name in NAMES:
        with holding_requests(page, "selfsubjectaccessreviews"):
            show_screen(page, f"object/-/v1/configmaps/default/{name}?tab=YAML")
            expect(page.get_by_label("Why")).to_contain_text(f"configmap/{name}")
        append_to_value(page, name, "-typed")


def test_the_review_shows_what_was_typed_during_its_dry_run(page, cluster):
    cluster.apply(object_("ConfigMap", "slow", "data: {sky: blue}"))
    show_screen(page, "object/-/v1/configmaps/default/slow?tab=YAML")
    append_to_value(page, "blue", "-early")
    with holding_requests(page, "dryRun"):
        page.get_by_role("button", name="Review").click()
        append_to_value(page, "blue-early", "-late")
    expect(page.locator(".cm-deletedChunk")).to_have_text("sky: blue")
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_text("Saved.")).to_be_visible()
    assert cluster.get("configmap/slow").data["sky"] == "blue-early-late"


def test_a_late_timeline_does_not_replace_that_of_the_chosen_namespace(page):
    late = r"timeline\?namespace=first"
    with page.expect_response(re.compile(late)), holding_requests(page, late):
        with page.expect_request(re.compile(late)):
            show_screen(page, "timeline?ns=first")
        show_screen(page, "timeline?ns=second")
        expect(page.get_by_role("main")).to_contain_text("deployment/second")
    page.wait_for_timeout(600)  # Longer than the delay of the response, which must have no visible effect.
    assert "deployment/first" not in page.get_by_role("main").inner_text()


def test_a_kind_that_was_defined_after_the_first_visit_is_known(page, cluster):
    show_screen(page, "browse")
    expect(page.get_by_role("link", name="Widget")).to_be_visible()
    cluster.apply(definition("gadgets").replace("Widget", "Gadget"))
    cluster.wait("customresourcedefinition/gadgets.example.com", "Established")
    show_screen(page, "browse/example.com/v1/gadgets")
    expect(page.get_by_text("There is no Gadget.")).to_be_visible()


@pytest.mark.nightly_except("field", "flow", "kind", "object")
@pytest.mark.parametrize(
    ("text", "option", "result"),
    [
        (f"{POD}spec:\n  containers:\n  - name: a\n    imageP", "imagePullPolicy", "    imagePullPolicy: "),
        (f"{POD}spec:\n  containers:\n    - ", "name", "    - name: "),
        (f"{POD}spec:\n  contain", "containers", "  containers:\n    - "),
        (f"{POD}spec:\n  restartPolicy: N", "Never", "restartPolicy: Never"),
        (f"{POD}spec: {{hostPID: true, hostN^}}", "hostNetwork", "hostNetwork: }"),
        (f"{POD}---\n{WIDGET}po", "power", "power: "),
        (f"{WIDGET}power: of", "off", 'power: "off"'),
        (f"{WIDGET}metadata:\n  lab", "labels", "  labels:\n    "),
        ("apiV", "apiVersion", "apiVersion: "),
        ("apiVersion: apps/v1\nkind: D", "DaemonSet", "kind: DaemonSet"),
        ("kind: Widg", "Widget", "kind: Widget"),
        ("kind: CronJob\napiVersion: ", "batch/v1", "apiVersion: batch/v1"),
        ("apiVersion: example.c", "example.com/v1", "apiVersion: example.com/v1"),
        (f"{POD}spec: {{containers: [{{resources: {{limits: {{mem^}}}}}}]}}", "memory", "{limits: {memory: }}}]}"),
        (f"{CLAIM}spec:\n  resources:\n    requests:\n      ", "storage", "      storage: "),
        (f"{ROLE}rules:\n- apiGroups: [batch]\n  resources:\n  - ", "cronjobs", "  - cronjobs"),
        (f"{ROLE}rules: [{{resources: [pods/lo^]}}]", "pods/log", "[pods/log]}]"),
        (f"{POD}spec: {{volumes: [{{configMap: {{name: sec^}}}}]}}", "second", "{name: second}}]}"),
        (f"{SCALER}spec: {{scaleTargetRef: {{kind: Deployment, name: ^}}}}", "first", "name: first}}"),
    ],
    ids=[
        "field",
        "required",
        "list",
        "value",
        "flow",
        "custom field",
        "custom value",
        "custom metadata",
        "first field",
        "kind",
        "custom kind",
        "version of a kind",
        "version",
        "compute resource",
        "storage resource",
        "API resource",
        "subresource",
        "object",
        "target",
    ],
)
def test_fields_and_values_are_completed_from_the_schema(page, text, option, result):
    write_manifest(page, text)
    page.keyboard.press("Control+Space")
    first_option = page.locator(
        ".cm-tooltip-autocomplete:not(.cm-tooltip-autocomplete-disabled) .cm-completionLabel"
    ).first
    expect(first_option).to_have_text(option)
    first_option.click()
    assert "\n".join(page.locator(".cm-line").all_text_contents()).endswith(result)


@pytest.mark.parametrize(
    ("text", "explanation"),
    [
        (
            f"{POD}spec: {{containers: [{{nam^e: a}}]}}",
            "spec.containers[].name · string · requiredName of the container",
        ),
        (f"{WIDGET}power: x", f"power · string · on | off{MARKUP}"),
        (f"{POD}spek: x", "The schema of Pod does not describe this field."),
        ("apiVersion: absent.example/v1\nkind: Pod", "No schema was found"),
    ],
    ids=["built-in", "custom", "unknown field", "unknown kind"],
)
def test_the_field_at_the_cursor_is_explained(page, text, explanation):
    write_manifest(page, text)
    expect(page.get_by_label("Field description")).to_contain_text(explanation)
