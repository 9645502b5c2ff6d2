"""The web page stores what kubectl stores, and loses neither the user's text nor other people's changes."""

import base64
import json
import subprocess
from random import Random

import pytest
from playwright.sync_api import expect

from orchestrator import Cluster
from tests.diagnostics.parts import definition, join_manifests, object_
from tests.e2e.browser import get_editor, launch_chromium, list_accessibility_violations, log_in_as_admin, show_screen
from tests.ui.awkward import generate_files
from tests.ui.mistakes import build_deployment

pytestmark = pytest.mark.e2e

CONFIG = 'data: {file: "one\\ntwo\\nthree\\n"}'


@pytest.fixture(scope="module")
def cluster():
    with Cluster.start(nodes=1, serve=True) as started:
        started.apply(definition("widgets"))
        started.apply(object_("Namespace", "reference"))
        yield started


@pytest.fixture(scope="module")
def browser():
    with launch_chromium() as chromium:
        yield chromium


@pytest.fixture(scope="module")
def page(browser, cluster):
    return log_in_as_admin(browser, cluster)


@pytest.fixture
def kubectl(cluster, newest_kubectl, tmp_path):
    (tmp_path / "config").write_text(cluster.kubeconfig())
    environment = {"HOME": str(tmp_path), "KUBECONFIG": str(tmp_path / "config")}

    def run(*arguments, exit_code=0):
        result = subprocess.run([newest_kubectl, *arguments], env=environment, capture_output=True)
        assert result.returncode == exit_code, result.stderr
        return result.stdout

    return run


def click(page, *names):
    for name in names:
        page.get_by_role("button", name=name, exact=True).click()


def open_config_map(page, cluster, name):
    cluster.apply(object_("ConfigMap", name, CONFIG))
    show_screen(page, f"object/-/v1/configmaps/default/{name}?tab=YAML")
    expect(get_editor(page)).to_contain_text(f"name: {name}")


def append_to_line(page, line, text):
    get_editor(page).locator(".cm-line").get_by_text(line).first.click()
    page.keyboard.press("End")
    page.keyboard.insert_text(text)


def replace_text(page, text):
    get_editor(page).press("Control+a")
    page.keyboard.insert_text(text)


def save(page):
    click(page, "Review", "Save")
    expect(page.get_by_role("status")).to_have_text("Saved.")


def open_creator(page, namespace="default"):
    show_screen(page, f"create?ns={namespace}")
    expect(page.get_by_label("New objects").get_by_role("textbox")).to_be_visible()
    replace_text(page, " ")


def upload(page, files):
    payloads = [{"name": name, "mimeType": "text/plain", "buffer": text.encode()} for name, text in files.items()]
    page.get_by_label("Upload").set_input_files(payloads)


def read_specs(kubectl, namespace):
    """As JSON, in which true differs from 1."""
    items = json.loads(kubectl("get", "widgets", "-n", namespace, "-o", "json"))["items"]
    return {item["metadata"]["name"]: json.dumps(item["spec"], sort_keys=True) for item in items}


@pytest.mark.nightly_except("0")
@pytest.mark.parametrize("seed", range(4))
def test_upload_and_save_store_the_same_values_as_kubectl(page, kubectl, tmp_path, seed):
    files = generate_files(seed)
    (tmp_path / "files").mkdir()
    for name, text in files.items():
        (tmp_path / "files" / name).write_text(text)
    kubectl("create", "-n", "reference", "-f", tmp_path / "files")
    expected = read_specs(kubectl, "reference")
    open_creator(page)
    upload(page, files)
    expect(get_editor(page)).to_contain_text(f"merged-{seed}")
    click(page, "Create")
    expect(page.get_by_role("status").get_by_role("link")).to_have_count(7)
    assert read_specs(kubectl, "default") == expected
    for name in (f"json-{seed}-0", f"plain-{seed}"):
        show_screen(page, f"object/example.com/v1/widgets/default/{name}?tab=YAML")
        expect(get_editor(page)).to_contain_text(f"name: {name}")
        click(page, "Review")
        expect(page.get_by_role("status")).to_have_text("This changes nothing.")
        click(page, "Back")
        append_to_line(page, "metadata", "\n  labels: {edited: page}")
        save(page)
    assert read_specs(kubectl, "default") == expected


def generate_refusals(seed):
    """Files in which objects that the server refuses stand among good ones, as documents and as items of a List."""
    random = Random(seed)
    good = [object_("ConfigMap", f"good-{number}", f"data: {{a: '{number}'}}") for number in range(8)]
    refused = [
        object_("ConfigMap", "kube-root-ca.crt", "data: {a: taken}"),
        object_("ConfigMap", "Upper"),
        object_("ConfigMap", "key", "data: {'a b': c}"),
        object_("ConfigMap", "good-0", "data: {a: again}"),
        object_("Unknown", "kind", version="absent.example/v1"),
    ]
    manifests = random.sample(good + refused, len(good + refused))
    # kubectl checks the fields of a List itself, and drops the whole file for one unknown field.
    manifests.insert(random.choice((0, 2, 10, 12)), object_("ConfigMap", "typo", "dta: {}"))
    items = ", ".join(manifest.strip() for manifest in manifests[4:10])
    return {
        "a.yaml": "".join(f"---\n{manifest}" for manifest in manifests[:4]),
        "b.yaml": f"apiVersion: v1\nkind: List\nitems: [{items}]\n",
        "c.yaml": "".join(f"---\n{manifest}" for manifest in manifests[10:]),
    }


@pytest.mark.nightly_except("0")
@pytest.mark.parametrize("seed", range(6))
def test_an_upload_with_refused_objects_leaves_the_same_objects_as_kubectl(page, cluster, kubectl, tmp_path, seed):
    files, namespaces = generate_refusals(seed), (f"by-page-{seed}", f"by-kubectl-{seed}")
    for namespace in namespaces:
        cluster.apply(object_("Namespace", namespace))
        cluster.wait("configmap/kube-root-ca.crt", lambda _: True, namespace=namespace)
    (tmp_path / "files").mkdir()
    for name, text in files.items():
        (tmp_path / "files" / name).write_text(text)
    kubectl("create", "-n", namespaces[1], "-f", tmp_path / "files", exit_code=1)
    open_creator(page, namespaces[0])
    upload(page, files)
    expect(get_editor(page)).to_contain_text(files["c.yaml"].splitlines()[-1])
    click(page, "Create")
    expect(page.get_by_role("status")).to_contain_text("8 of 14 objects created")
    expect(page.get_by_role("status")).to_contain_text(f"Created ConfigMap good-1 in {namespaces[0]}")
    expect(page.get_by_role("alert").filter(has_text=f" in {namespaces[0]} (line ")).to_have_count(6)
    by_page, by_kubectl = (
        {item.metadata.name: item.get("data") for item in cluster.list("configmaps", namespace=namespace)}
        for namespace in namespaces
    )
    assert by_page == by_kubectl


def test_a_creation_whose_response_is_lost_has_an_unknown_result(page, cluster):
    def lose_response(route):
        route.fetch()
        route.abort()

    open_creator(page)
    replace_text(page, join_manifests("---", object_("ConfigMap", "lost"), object_("ConfigMap", "next")))
    page.route("**/configmaps?fieldManager*", lose_response, times=1)
    click(page, "Create")
    expect(page.get_by_role("status").get_by_role("link")).to_have_text(["next"])
    expect(page.get_by_role("alert")).to_contain_text("lost in default (line 3): the result is unknown")
    assert cluster.get("configmap/lost")


def test_a_second_attempt_creates_what_was_deleted_and_doubles_nothing(page, cluster):
    generated = "{apiVersion: v1, kind: ConfigMap, metadata: {generateName: once-}}"
    open_creator(page)
    for name, summary in (("Wrong", "2 of 3"), ("right", "3 of 3")):
        replace_text(page, join_manifests("---", object_("ConfigMap", "gone"), generated, object_("ConfigMap", name)))
        click(page, "Create")
        expect(page.get_by_role("status")).to_contain_text(summary)
        assert cluster.get("configmap/gone")
        cluster.delete("configmap/gone")
    assert sum(item.metadata.name.startswith("once-") for item in cluster.list("configmaps")) == 1


@pytest.mark.parametrize("fault", ["forbidden", "unreachable"])
def test_a_second_attempt_does_not_double_an_object_that_it_cannot_read(page, cluster, fault):
    generated = f"{{apiVersion: v1, kind: ConfigMap, metadata: {{generateName: {fault}-}}}}"
    open_creator(page)
    with page.route(
        f"**/configmaps/{fault}-*", lambda route: route.fulfill(status=403) if fault == "forbidden" else route.abort()
    ):
        for name, summary in (("Wrong", "1 of 2"), (fault, "2 of 2")):
            replace_text(page, join_manifests("---", generated, object_("ConfigMap", name)))
            click(page, "Create")
            expect(page.get_by_role("status")).to_contain_text(summary)
    assert sum(item.metadata.name.startswith(f"{fault}-") for item in cluster.list("configmaps")) == 1


def test_an_upload_keeps_an_earlier_file_of_the_same_name_until_the_user_removes_it(page):
    open_creator(page)
    for name in ("from-a", "from-b"):
        upload(page, {"config.yaml": object_("ConfigMap", name)})
        expect(get_editor(page)).to_contain_text(name)
    expect(get_editor(page)).to_contain_text("from-a")
    click(page, "Remove the earlier config.yaml", "Create")
    expect(page.get_by_role("status")).to_have_text("Created ConfigMap from-b in default")


def test_what_a_controller_writes_after_a_save_is_no_change_and_no_conflict(page, cluster):
    cluster.apply(build_deployment("saved"))
    show_screen(page, "object/apps/v1/deployments/default/saved?tab=YAML")
    for image in ("app:12", "app:123"):
        append_to_line(page, f"image: {image[:-1]}", image[-1])
        save(page)
        expect(page.get_by_label("Why")).to_contain_text(f"1 of 1 pods are ready; {image} runs")
        expect(page.get_by_role("status")).to_have_text("Saved.")
    page.get_by_role("link", name="History").click()
    expect(page.locator(".cm-deletedChunk")).to_have_text(["- image: app:12"])


def test_a_double_click_on_review_does_not_save(page, cluster):
    open_config_map(page, cluster, "double")
    append_to_line(page, "one", "!")
    click(page, "Review")
    expect(page.get_by_role("button", name="Save")).to_be_visible()
    page.mouse.down(click_count=2)
    page.mouse.up(click_count=2)
    click(page, "Back")
    assert cluster.get("configmap/double").data["file"].startswith("one\n")
    save(page)


@pytest.mark.nightly
def test_a_draft_belongs_to_the_api_group_of_its_object(page, cluster):
    cluster.apply(definition("widgets").replace("example.com", "other.example"))
    cluster.wait("customresourcedefinition/widgets.other.example", "Established")
    for group in ("example.com", "other.example"):
        cluster.apply(object_("Widget", "twin", version=f"{group}/v1"), namespace="kube-public")
    show_screen(page, "object/example.com/v1/widgets/kube-public/twin?tab=YAML")
    append_to_line(page, "name: twin", " # mine")
    show_screen(page, "object/other.example/v1/widgets/kube-public/twin?tab=YAML")
    expect(get_editor(page)).to_contain_text("apiVersion: other.example/v1")
    expect(get_editor(page)).not_to_contain_text("mine")
    page.get_by_label("Unsaved text").filter(has_text="widgets.example.com/twin").get_by_text("Discard").click()
    page.get_by_role("dialog").get_by_role("button", name="Discard").click()


@pytest.mark.nightly
def test_the_editor_follows_the_colour_scheme(page, cluster):
    open_config_map(page, cluster, "dark")
    page.emulate_media(color_scheme="dark")
    expect(page.locator(".cm-editor")).to_have_css("background-color", "rgb(21, 24, 28)")
    assert list_accessibility_violations(page) == []
    page.emulate_media(color_scheme="light")


def test_a_pasted_manifest_does_not_remove_a_key_that_was_added_since(page, cluster):
    open_config_map(page, cluster, "pasted")
    replace_text(page, object_("ConfigMap", "pasted", "data: {file: mine}"))
    click(page, "Review")
    expect(page.get_by_role("button", name="Save")).to_be_enabled()
    cluster.patch("configmap/pasted", {"data": {"added": "theirs"}})
    click(page, "Save")
    expect(page.get_by_role("alert")).to_contain_text("the object has been modified")
    click(page, "Update")
    save(page)
    assert cluster.get("configmap/pasted").data == {"file": "mine", "added": "theirs"}


def test_update_keeps_changes_of_different_lines_and_the_status_follows_the_object(page, cluster):
    open_config_map(page, cluster, "lines")
    append_to_line(page, "one", "!")
    cluster.patch("configmap/lines", {"data": {"file": "one\ntwo\n3\n"}})
    click(page, "Update")
    save(page)
    assert cluster.get("configmap/lines").data == {"file": "one!\ntwo\n3\n"}
    append_to_line(page, "two", "!")
    expect(page.get_by_role("status")).to_have_text("")
    save(page)
    cluster.patch("configmap/lines", {"data": {"file": "new"}})
    expect(page.get_by_role("status")).to_have_text("The object has changed since.")


def test_update_names_a_conflict_and_lets_the_user_choose(page, cluster):
    open_config_map(page, cluster, "conflict")
    append_to_line(page, "one", "!")
    cluster.patch("configmap/conflict", {"data": {"file": "1\ntwo\nthree\n"}})
    click(page, "Update")
    expect(page.get_by_role("dialog")).to_contain_text("also changed data.file")
    click(page, "Keep my values", "Review")
    expect(page.locator(".cm-deletedChunk")).to_have_text("1")
    click(page, "Save")
    expect(page.get_by_role("status")).to_have_text("Saved.")


def test_unsaved_text_outlives_its_editor_and_its_object(page, cluster):
    open_config_map(page, cluster, "draft")
    append_to_line(page, "one", " unsaved")
    page.get_by_role("link", name="Overview").click()
    page.get_by_role("link", name="unsaved text").click()
    expect(get_editor(page)).to_contain_text("one unsaved")
    is_leaving_questioned = "!dispatchEvent(new Event('beforeunload', {cancelable: true}))"
    assert page.evaluate(is_leaving_questioned)
    cluster.delete("configmap/draft")
    page.get_by_label("Unsaved text").get_by_role("button", name="Discard").click()
    page.get_by_role("dialog").get_by_role("button", name="Discard").click()
    expect(page.get_by_label("Unsaved text")).to_have_count(0)
    assert not page.evaluate(is_leaving_questioned)


def test_a_corrected_upload_replaces_the_broken_one(page):
    open_creator(page)
    upload(page, {"good.yaml": object_("ConfigMap", "good"), "tab.yaml": "data:\n\ta: b"})
    expect(page.get_by_role("alert")).to_contain_text("tab.yaml: line 2 is indented with a tab")
    upload(page, {"upper.yaml": object_("ConfigMap", "Upper")})
    expect(get_editor(page)).to_contain_text("Upper")
    click(page, "Create")
    expect(page.get_by_role("alert")).to_contain_text("was not created")
    upload(page, {"lower.yaml": object_("ConfigMap", "lower")})
    expect(get_editor(page)).to_contain_text("lower")
    click(page, "Create")
    expect(page.get_by_role("status").get_by_role("link")).to_have_text(["good", "lower"])
    expect(page.get_by_role("alert")).to_have_count(0)


def test_the_warnings_of_the_server_appear(page):
    open_creator(page)
    replace_text(page, object_("Service", "warned", "spec: {clusterIP: None, externalIPs: [192.0.2.1], ports: []}"))
    click(page, "Create")
    expect(page.get_by_role("note").first).to_contain_text("Warning: spec.externalIPs")
    show_screen(page, "object/-/v1/services/default/warned?tab=YAML")
    append_to_line(page, "192.0.2.1", "0")
    save(page)
    expect(page.get_by_role("note").first).to_contain_text("Warning: spec.externalIPs")


def test_enter_begins_a_line_and_tab_accepts_a_suggestion(page):
    open_creator(page)
    page.keyboard.press("Backspace")
    for typed, key in (("apiVersion: v1", "Enter"), ("kind: ConfigM", "Tab")):
        page.keyboard.type(typed)
        expect(page.locator(".cm-tooltip-autocomplete:not(.cm-tooltip-autocomplete-disabled)")).to_be_visible()
        page.wait_for_timeout(100)  # CodeMirror ignores keys for 75 ms after it has opened the list.
        page.keyboard.press(key)
    expect(page.locator(".cm-line")).to_have_text(["apiVersion: v1", "kind: ConfigMap"])
    replace_text(page, " ")


def test_the_history_shows_a_change_of_a_large_integer(page, cluster):
    for number in (2**53, 2**53 + 1):
        cluster.apply(
            f"{{apiVersion: example.com/v1, kind: Widget, metadata: {{name: n1, namespace: kube-public}}, a: {number}}}"
        )
    show_screen(page, "object/example.com/v1/widgets/kube-public/n1?tab=History")
    expect(get_editor(page)).to_contain_text(f"a: {2**53 + 1}")


def test_a_value_of_a_secret_is_edited_as_text(page, cluster):
    cluster.apply(object_("Secret", "login", 'stringData: {file: "\\uFEFFa\\r\\nb", other: kept}'))
    show_screen(page, "object/-/v1/secrets/default/login")
    click(page, "Edit file")
    page.get_by_label("Value of file").press("Control+End")
    page.keyboard.insert_text("\né😀")
    cluster.patch("secret/login", {"stringData": {"file": "theirs", "added": "new"}})
    expect(page.get_by_role("alert")).to_contain_text("Somebody else has changed this value")
    click(page, "Save")
    page.get_by_role("dialog").get_by_role("button", name="Save").click()
    expect(page.get_by_role("button", name="Edit file")).to_be_visible()
    values = {key: base64.b64decode(value).decode() for key, value in cluster.get("secret/login").data.items()}
    assert values == {"file": "\ufeffa\r\nb\r\né😀", "other": "kept", "added": "new"}
