"""How the web page paces its requests while the server is slow or does not answer."""

import time

import pytest
from playwright.sync_api import expect

from orchestrator import Cluster
from tests.diagnostics.parts import object_
from tests.e2e.browser import WAIT_MS, create_login_link, launch_chromium, show_screen

pytestmark = [pytest.mark.e2e, pytest.mark.nightly]

INTERCEPT_REQUESTS = """
    const send = fetch;
    Object.assign(window, {requests: [], faults: {}});
    window.fetch = async (path, options) => {
        requests.push({path, cache: options.cache});
        return (faults[path.split("?")[0]] ?? send)(path, options);
    };
"""
"""Records each request. A function in ``faults`` answers the requests for its path in place of the server."""
PROBLEMS_PATH = "/podium/v1/problems"


@pytest.fixture(scope="module")
def cluster():
    with Cluster.start(serve=True) as started:
        yield started


@pytest.fixture(scope="module")
def browser():
    with launch_chromium() as chromium:
        yield chromium


@pytest.fixture
def page(browser, cluster):
    """The screen "All kinds", on a clock that only the test advances."""
    with browser.new_context(ignore_https_errors=True) as context:
        page = context.new_page()
        expect.set_options(timeout=WAIT_MS)
        page.clock.install(time=time.time())
        page.add_init_script(INTERCEPT_REQUESTS)
        page.goto(create_login_link(cluster))
        expect(page.get_by_role("option", name="kube-system")).to_be_attached()
        show_screen(page, "browse")
        expect(page.get_by_role("heading", name="All kinds")).to_be_visible()
        page.clock.pause_at(time.time() + 20)
        yield page


def set_fault(page, path, script):
    page.evaluate(f"path => {{ requests.length = 0; faults[path] = {script} }}", path)


def count_requests(page, path):
    return sum(request["path"].partition("?")[0] == path for request in page.evaluate("requests"))


def test_no_request_waits_in_the_cache_for_an_equal_request_of_another_tab(page):
    assert {request["cache"] for request in page.evaluate("requests")} == {"no-store"}


def test_probes_do_not_pile_up_while_the_server_is_silent(page):
    for path in ("/api", "/apis"):
        set_fault(page, path, "() => Promise.reject(new TypeError())")
    for path in ("/ui/clock", "/api/v1/secrets"):
        set_fault(page, path, "() => new Promise(() => {})")
    show_screen(page, "browse/-/v1/secrets")
    page.clock.run_for(20_000)
    assert count_requests(page, "/ui/clock") == 1


def test_an_action_without_a_response_ends_with_an_unknown_result(page):
    page.clock.resume()
    show_screen(page, "object/-/v1/nodes/-/node-1")
    silence = "(_, {signal}) => new Promise((_, reject) => signal.onabort = () => reject(signal.reason))"
    set_fault(page, "/api/v1/nodes/node-1", silence)
    page.get_by_role("button", name="Cordon").click()
    page.clock.fast_forward(66_000)
    expect(page.get_by_role("dialog", name="The result is unknown")).to_be_visible(timeout=30_000)


def test_one_slow_response_does_not_delay_the_next_list_of_problems_but_two_do(page):
    def finish_load(name):
        page.clock.run_for(6000)
        page.evaluate("notes => respond(Response.json({notes}))", [name])
        expect(page.get_by_text(f"Note: {name}")).to_be_visible()
        page.clock.run_for(3500)

    set_fault(page, PROBLEMS_PATH, "() => new Promise(resolve => window.respond = resolve)")
    show_screen(page, "")
    finish_load("first")
    assert count_requests(page, PROBLEMS_PATH) == 2
    finish_load("second")
    assert count_requests(page, PROBLEMS_PATH) == 2


def test_a_response_that_keeps_arriving_outlasts_the_time_limit(page):
    stream = """(_, {signal}) => new Response(new ReadableStream({start(body) {
        window.sendPart = text => text ? body.enqueue(new TextEncoder().encode(text)) : body.close();
        signal.onabort = () => body.error(signal.reason);
    }}))"""
    set_fault(page, PROBLEMS_PATH, stream)
    show_screen(page, "")
    page.clock.run_for(1000)
    for part in ('{"notes":', '["slow"]', "}"):
        page.evaluate("part => sendPart(part)", part)
        page.clock.fast_forward(40_000)
    page.evaluate("sendPart('')")
    expect(page.get_by_text("Note: slow")).to_be_visible()


def test_show_more_does_not_wait_for_the_pause_after_a_slow_list(page):
    slow_page = """() => {
        const metadata = {continue: "more", resourceVersion: "1"};
        const rows = [{cells: ["a"], object: {metadata: {name: "a"}}}];
        const table = Response.json({metadata, rows, columnDefinitions: [{name: "Name"}]});
        return new Promise(resolve => setTimeout(resolve, 1000, table));
    }"""
    set_fault(page, "/api/v1/secrets", slow_page)
    show_screen(page, "browse/-/v1/secrets")
    for count in (1, 5, 9, 13):
        page.clock.run_for(1000 * (count + 2))
        expect(page.get_by_text(f"{count} shown")).to_be_visible()
        page.get_by_role("button", name="Show more").click()


def test_the_search_of_the_timeline_finds_a_name_before_it_has_read_the_fields(page, cluster):
    for name, value in (("busy", "a"), ("busy", "b"), ("needle", "a")):
        cluster.apply(object_("ConfigMap", name, f"data: {{key: {value}}}"))
    set_fault(page, "/podium/v1/history", "() => new Promise(() => {})")
    page.clock.resume()
    show_screen(page, "timeline?ns=default&q=needle")
    expect(page.get_by_role("link", name="configmap/needle")).to_be_visible()
    expect(page.get_by_text("Still searching the fields of 1 change…")).to_be_visible()


def test_a_time_gets_its_age_only_when_the_time_of_the_cluster_is_known(page, cluster):
    times = "acquireTime: '2020-01-01T00:00:00.000000Z', renewTime: '2200-06-15T00:00:00.000000Z'"
    cluster.apply(object_("Lease", "times", f"spec: {{{times}}}", "coordination.k8s.io/v1"))
    page.clock.resume()
    page.add_init_script("Object.defineProperty(document, 'hidden', {get: () => !window.isShown})")
    show_screen(page, "object/coordination.k8s.io/v1/leases/default/times")
    page.reload()
    future = page.get_by_role("definition").filter(has_text=", 2200")
    assert "ago" not in future.inner_text()
    page.evaluate("window.isShown = true")
    expect(page.get_by_role("definition").filter(has_text="2020").last).to_contain_text("d ago")
    expect(future.last).not_to_contain_text("ago")


def test_the_warning_about_a_failing_list_ends_after_the_user_has_left_that_list(page):
    set_fault(page, "/api/v1/nodes", "() => new Response('', {status: 503})")
    page.clock.resume()
    show_screen(page, "nodes")
    expect(page.locator(".lost[role=alert]")).to_be_visible()
    show_screen(page, "browse")
    expect(page.get_by_role("heading", name="All kinds")).to_be_visible()
    page.clock.run_for(16_000)
    expect(page.locator(".lost[role=alert]")).to_be_hidden()
