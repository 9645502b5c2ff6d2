"""The actions, lists and sessions of the web page. An action must leave the same objects as the verb."""

import re
import subprocess

import pytest
from playwright.sync_api import expect

from orchestrator import Cluster
from tests.diagnostics.parts import MINUTELY_CRONJOB, MOUNT, definition, object_
from tests.diagnostics.situations import pod, workload
from tests.e2e.browser import create_login_link, launch_chromium, log_in_as_admin, open_page, show_screen
from tests.e2e.daemon import COMMAND
from tests.support.polling import block_until
from tests.ui.mistakes import build_deployment

pytestmark = pytest.mark.e2e

TWINS = ("page", "verb")
"""The namespaces in which the page and the verb act."""


@pytest.fixture(scope="module")
def cluster():
    with Cluster.start(nodes=3, serve=True) as started:
        for namespace in TWINS:
            started.apply(object_("Namespace", namespace))
        yield started


@pytest.fixture(scope="module")
def run_verb(cluster, tmp_path_factory):
    kubeconfig = tmp_path_factory.mktemp("verbs") / "kubeconfig"
    kubeconfig.write_text(cluster.kubeconfig())
    return lambda line: subprocess.run([*COMMAND, *line.split(), "--kubeconfig", kubeconfig], check=True)


@pytest.fixture(scope="module")
def browser():
    with launch_chromium() as chromium:
        yield chromium


@pytest.fixture(scope="module")
def page(browser, cluster):
    return log_in_as_admin(browser, cluster)


def wait_until(check):
    block_until(check, timeout_seconds=60, interval_seconds=0.05, description="the expected objects")


def click(page, name):
    page.get_by_role("button", name=name, exact=True).first.click()


def confirm(page):
    page.get_by_role("dialog").get_by_role("button").last.click()


def list_pods(cluster, node):
    return sorted(pod.metadata.name for pod in cluster.list("pods", namespace=None) if pod.spec.get("nodeName") == node)


def build_pinned(name, node, **parts):
    return build_deployment(name, template=f"nodeSelector: {{kubernetes.io/hostname: {node}}}", **parts)


def start_drain(page, node):
    show_screen(page, f"object/-/v1/nodes/-/{node}")
    click(page, "Drain")
    expect(page.get_by_role("dialog")).to_contain_text("This cordons the node")


@pytest.mark.nightly_except("Deployment")
@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "DaemonSet"])
def test_a_rollback_gives_the_same_object_as_the_verb(page, cluster, run_verb, kind):
    def read(namespace):
        stored = cluster.get(kind.lower(), "web", namespace=namespace)
        annotations = dict(stored["metadata"]["annotations"])
        annotations.pop("deployment.kubernetes.io/revision", None)  # The controller writes it later.
        return stored["spec"], annotations

    for namespace in TWINS:
        for number in (1, 2):
            notes = f"annotations: {{kubernetes.io/change-cause: release {number}, only-{number}: x}}"
            manifest = workload(kind, image=f"app:{number}").replace("{name: web}", f"{{name: web, {notes}}}", 1)
            cluster.apply(manifest, namespace=namespace)
            run_verb(f"rollout status {kind}/web -n {namespace}")
    run_verb(f"rollout undo {kind}/web -n verb")
    show_screen(page, f"object/apps/v1/{kind.lower()}s/page/web?tab=Revisions")
    click(page, "Roll back")
    confirm(page)
    expect(page.get_by_role("row", name="current")).to_contain_text(re.compile("3app:1release 1"))
    assert read("page") == read("verb")
    for namespace in TWINS:
        cluster.delete(kind.lower(), "web", namespace=namespace)


@pytest.mark.nightly
def test_quick_clicks_on_plus_all_count_as_with_the_verb(page, cluster, run_verb):
    for namespace in TWINS:
        cluster.apply(build_deployment("many"), namespace=namespace)
    run_verb("scale deployment/many --replicas 5 -n verb")
    show_screen(page, "object/apps/v1/deployments/page/many")
    page.get_by_title("One replica more").click(click_count=5)
    page.get_by_title("One replica less").click()
    expect(page.get_by_title("One replica less")).to_have_attribute("aria-busy", "false")
    expect(page.locator(".replicas .figure")).to_have_text("5 of 5 ready")
    by_page, by_verb = (cluster.get("deployment", "many", namespace=namespace)["spec"] for namespace in TWINS)
    assert by_page == by_verb
    for namespace in TWINS:
        cluster.delete("deployment", "many", namespace=namespace)


def test_plus_replaces_a_typed_number_of_replicas(page, cluster):
    cluster.apply(build_deployment("typed"), namespace="page")
    show_screen(page, "object/apps/v1/deployments/page/typed")
    page.get_by_label("Number of replicas").fill("7")
    page.get_by_title("One replica more").click()
    expect(page.get_by_label("Number of replicas")).to_have_value("2")
    cluster.delete("deployment/typed", namespace="page")


def test_a_confirmation_applies_only_to_what_the_user_saw(page, cluster):
    def roll_out(image):
        cluster.apply(build_deployment("raced", image=image), namespace="page")
        expect(page.get_by_role("row", name="current", include_hidden=True)).to_contain_text(image)

    show_screen(page, "object/apps/v1/deployments/page/raced?tab=Revisions")
    roll_out("app:1")
    roll_out("app:2")
    click(page, "Roll back")
    roll_out("app:3")
    confirm(page)
    expect(page.get_by_role("alert")).to_contain_text("Somebody has changed raced meanwhile")
    click(page, "Close")
    assert cluster.get("deployment/raced", namespace="page").spec.template.spec.containers[0].image == "app:3"
    cluster.delete("deployment/raced", namespace="page")


def test_a_drain_names_its_losses_and_leaves_the_same_pods_as_the_verb(page, cluster, run_verb):
    cluster.apply(workload("DaemonSet"))
    for namespace, node in zip(TWINS, ("node-1", "node-2"), strict=True):
        scratch = f"nodeName: {node}, volumes: [{{name: v, emptyDir: {{}}}}]"
        cluster.apply(pod("bare", spec=f"nodeName: {node}"), namespace=namespace)
        cluster.apply(pod("scratch", container=MOUNT, spec=scratch), namespace=namespace)
        cluster.apply(build_pinned("managed", node), namespace=namespace)
    wait_until(lambda: len(list_pods(cluster, "node-1")) == len(list_pods(cluster, "node-2")) == 4)
    start_drain(page, "node-1")
    expect(page.get_by_label("Lost for good").get_by_role("listitem")).to_have_text(
        [
            "page/bare: no controller will replace it",
            "page/scratch: no controller will replace it, and its emptyDir data is lost",
        ]
    )
    cluster.apply(pod("late", spec="nodeName: node-1"), namespace="page")
    confirm(page)
    expect(page.get_by_role("status")).to_contain_text("not drained, because page/late arrived")
    assert len(list_pods(cluster, "node-1")) == 5
    start_drain(page, "node-1")
    confirm(page)
    run_verb("drain node-2 --ignore-daemonsets --force --delete-emptydir-data")
    expect(page.get_by_role("status")).to_have_text("No pod is left that could leave.")
    for node in ("node-1", "node-2"):
        assert [name.partition("-")[0] for name in list_pods(cluster, node)] == ["web"]
        assert cluster.get("node", node)["spec"]["unschedulable"] is True
    click(page, "Dismiss")


@pytest.mark.nightly_except("verb")
@pytest.mark.parametrize("uncordons", TWINS)
def test_a_drain_goes_on_across_screens_until_the_node_is_uncordoned(page, cluster, run_verb, uncordons):
    budget = "spec: {minAvailable: 1, selector: {matchLabels: {app: guarded}}}"
    cluster.apply(build_pinned("guarded", "node-3"))
    cluster.apply(object_("PodDisruptionBudget", "guarded", budget, "policy/v1"))
    run_verb("rollout status deployment/guarded")
    start_drain(page, "node-3")
    confirm(page)
    with page.expect_request("**/eviction"):
        show_screen(page, "workloads")
    expect(page.get_by_role("status")).to_contain_text("disruption budget")
    assert not page.evaluate("dispatchEvent(new Event('beforeunload', {cancelable: true}))")
    if uncordons == "page":
        page.get_by_role("link", name="Drain of node-3").click()
        click(page, "Uncordon")
    else:
        run_verb("uncordon node-3")
    expect(page.get_by_role("status")).to_contain_text("The drain has ended, because the node was uncordoned.")
    wait_until(lambda: not cluster.get("node", "node-3")["spec"].get("unschedulable"))
    click(page, "Dismiss")


@pytest.mark.nightly
def test_a_cronjob_is_suspended_and_resumed_and_its_deletion_names_what_goes(page, cluster):
    cluster.apply(MINUTELY_CRONJOB, namespace="page")
    show_screen(page, "object/batch/v1/cronjobs/page/nightly")
    for action, opposite, is_suspended in (("Suspend", "Resume", True), ("Resume", "Suspend", False)):
        click(page, action)
        expect(page.get_by_role("button", name=opposite)).to_be_visible()
        assert cluster.get("cronjob", "nightly", namespace="page")["spec"]["suspend"] is is_suspended
    click(page, "Delete")
    expect(page.get_by_role("dialog")).to_contain_text("Delete CronJob nightly in the namespace page?Its Jobs, their")
    confirm(page)
    expect(page.get_by_text("page/nightly does not exist")).to_be_visible()


@pytest.mark.nightly
def test_a_phone_shows_the_namespaces_of_rows_with_equal_names(page, cluster):
    for namespace in TWINS:
        cluster.apply(object_("Secret", "twin"), namespace=namespace)
    page.set_viewport_size({"width": 390, "height": 900})
    show_screen(page, "browse/-/v1/secrets?q=twin")
    rows = page.get_by_role("row", name="twin")
    expect(rows).to_contain_text(TWINS, use_inner_text=True)
    assert rows.first.bounding_box()["height"] == 37  # The grid computes positions from this height.
    page.set_viewport_size({"width": 1280, "height": 900})


@pytest.mark.nightly
def test_a_search_and_a_sort_cover_the_rows_after_the_first_page(page, cluster):
    cluster.apply("---\n".join(object_("ConfigMap", f"row-{number:03}") for number in range(520)), namespace="verb")
    show_screen(page, "browse/-/v1/configmaps?ns=verb")
    expect(page.get_by_text("500 shown")).to_be_visible()
    page.get_by_label("Search configmaps").fill("ow-519")
    expect(page.get_by_role("link", name="row-519")).to_be_visible()
    show_screen(page, "browse")
    show_screen(page, "browse/-/v1/configmaps?ns=verb")
    expect(page.get_by_text("500 shown")).to_be_visible()
    click(page, "Name")
    click(page, "Name ↑")
    expect(page.get_by_role("row").nth(1)).to_contain_text("row-519")


def test_kinds_are_found_by_their_plural_and_their_short_names(page):
    for word, kind in (("deployments", "Deployment"), ("hpa", "HorizontalPodAutoscaler"), ("svc", "Service")):
        show_screen(page, f"browse?q={word}")
        expect(page.get_by_role("main").get_by_role("link")).to_have_text([kind])


def test_large_integers_are_neither_shown_nor_copied_rounded(page, cluster):
    number = 2**53 + 1
    column = "additionalPrinterColumns: [{name: Size, type: integer, jsonPath: .size}], served: true"
    cluster.apply(definition("widgets").replace("served: true", column))
    cluster.wait("customresourcedefinition/widgets.example.com", "Established")
    cluster.apply(object_("Widget", "large", f"size: {number}, sizes: [{number}]", "example.com/v1"))
    for address, count in (("browse/example.com/v1/widgets", 1), ("object/example.com/v1/widgets/default/large", 3)):
        show_screen(page, address)
        expect(page.get_by_text(str(number))).to_have_count(count)
    template = "template: {spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}"
    job = f"suspend: true, activeDeadlineSeconds: {number}, {template}"
    spec = f"spec: {{schedule: '@yearly', jobTemplate: {{spec: {{{job}}}}}}}"
    cluster.apply(object_("CronJob", "large", spec, "batch/v1"))
    show_screen(page, "object/batch/v1/cronjobs/default/large")
    click(page, "Run now")
    expect(page.get_by_role("heading", name="large-manual")).to_be_visible()
    assert [job.spec.activeDeadlineSeconds for job in cluster.list("jobs")] == [number]


@pytest.mark.nightly
def test_the_search_of_the_timeline_covers_the_changed_fields_of_older_rows(page, cluster):
    for tag in ("old", "v4.5.6"):
        cluster.apply(build_deployment("tagged", image=f"app:{tag}"), namespace="page")
    cluster.delete("deployment/tagged", namespace="page")
    for number in range(110):
        cluster.apply(object_("ConfigMap", "busy", f"data: {{a: '{number}'}}"), namespace="page")
    show_screen(page, "timeline?ns=page&q=V4.5.6")
    expect(page.locator(".fields")).to_have_text([re.compile(r"app:old → app:v4\.5\.6")])


@pytest.mark.nightly
def test_a_token_in_curly_quotes_is_refused_with_the_cause(browser, cluster):
    page = open_page(browser)
    page.goto(create_login_link(cluster).partition("#")[0])
    page.get_by_label("Or paste a bearer token").fill("“abc”")
    click(page, "Log in")
    expect(page.get_by_role("alert")).to_contain_text("The token contains the character “")
    page.context.close()


@pytest.mark.nightly
def test_a_token_with_a_straight_quote_is_judged_by_the_server(browser, cluster):
    page = open_page(browser)
    page.goto(create_login_link(cluster).partition("#")[0])
    page.get_by_label("Or paste a bearer token").fill("it's")
    with page.expect_request("**/podium/v1/links") as sent:
        click(page, "Log in")
    assert sent.value.headers["authorization"] == "Bearer it's"
    expect(page.get_by_role("alert")).to_contain_text("The token contains the character '")
    page.context.close()


def test_the_shell_opens_in_the_default_container(page, cluster):
    metadata = {"name": "pair", "annotations": {"kubectl.kubernetes.io/default-container": "second"}}
    containers = [{"name": name, "image": "app"} for name in ("first", "second")]
    spec = {"containers": containers, "schedulerName": "none"}
    cluster.apply({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
    with page.expect_websocket(lambda socket: "/exec" in socket.url) as opened:
        show_screen(page, "object/-/v1/pods/default/pair?tab=Shell")
    assert "container=second" in opened.value.url


@pytest.mark.nightly
def test_a_list_shows_a_change_that_arrives_while_it_refreshes(page, cluster):
    def change_before_response(route):
        response = route.fetch()
        cluster.apply(object_("ConfigMap", "second"), namespace="page")
        route.fulfill(response=response)

    show_screen(page, "browse/-/v1/configmaps?ns=page")
    expect(page.get_by_role("link", name="kube-root-ca.crt")).to_be_visible()
    page.route(re.compile(r"/page/configmaps\?limit"), change_before_response, times=1)
    cluster.apply(object_("ConfigMap", "first"), namespace="page")
    expect(page.get_by_role("link", name="second")).to_be_visible()


@pytest.mark.nightly
def test_the_timeline_shows_the_tag_of_a_long_image(page, cluster):
    for tag in ("1.0", "1.1"):
        cluster.apply(build_deployment("long", image=f"registry.example/{'team/' * 30}app:{tag}"), namespace="page")
    show_screen(page, "timeline?ns=page&q=long")
    expect(page.locator(".fields")).to_contain_text(re.compile(r"app:1\.0 → .*app:1\.1$"))


@pytest.mark.nightly
def test_a_session_begins_in_an_open_tab_and_its_end_is_never_hidden(browser, cluster):
    page, link = open_page(browser), create_login_link(cluster)
    login_field = page.get_by_label("Or paste a bearer token")
    page.goto(link.partition("#")[0])
    expect(login_field).to_be_visible()
    page.goto(link)
    page.route("**/podium/v1/logout", lambda route: route.abort())
    click(page, "Log out")
    expect(page.get_by_role("alert")).to_contain_text("the server has not ended it")
    dead_session = "JSON.stringify({token: 'podium-session.dead', user: 'admin', expires: 2 ** 40})"
    page.evaluate(f"localStorage.setItem('podium.session', {dead_session})")
    page.reload()
    expect(page.get_by_role("alert")).to_have_text("Your session has ended.")
    expect(login_field).to_be_visible()
    page.context.close()
