"""The overviews, lists and actions of the web page. All tests share one simulated cluster and one browser session."""

import re
from pathlib import Path

import pytest
import yaml
from playwright.sync_api import expect

from orchestrator import Behaviour, Cluster, Rule
from orchestrator.client.kinds import INGRESSES
from tests.e2e.browser import (
    MARKUP,
    launch_chromium,
    list_accessibility_violations,
    log_in_as_admin,
    open_page,
    show_screen,
)
from tests.support.grants import build_binding, build_cluster_role
from tests.support.object_names import PUNCTUATED_NAMES, build_role

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]

OBJECTS = Path(__file__).with_name("ui_objects.yaml")
DEPLOYMENT = "apps/v1/deployments/shop/storefront"
SERVICE = "-/v1/services/shop/storefront"
SECRET = "-/v1/secrets/shop/database"
INGRESS = "networking.k8s.io/v1/ingresses/shop/storefront"
CRONJOB = "batch/v1/cronjobs/shop/report"
CUSTOM = "example.com/v1/services/shop/orders"
RBAC = "rbac.authorization.k8s.io/v1"
LOG_LINES = (
    "\x1b[32mgreen\x1b[0m plain \x1b[1;38;5;196mred",
    "still red\x1b[m",
    f"\x1b]8;;javascript:alert(1)\x1b\\link\x1b]8;;\x1b\\ \x1b[2K{MARKUP}",
)

OVERVIEWS = {
    DEPLOYMENT: (
        ["CPU 100 millicores, memory 32 MiB", "GET /healthz on port http", "REGION=eu-west", "/etc/shop"],
        [SERVICE, SECRET, "configmaps/shop/settings", "replicasets/shop/storefront-", "pods/shop/storefront-"],
    ),
    "apps/v1/statefulsets/shop/ledger": (["OrderedReady"], ["pods/shop/ledger-0", "networkpolicies/shop/ledger"]),
    "apps/v1/daemonsets/shop/collector": (["2 of 2 ready"], ["pods/shop/collector-", "nodes/-/node-2"]),
    "apps/v1/replicasets/shop/cache": (["app in (cache)"], ["pods/shop/cache-"]),
    "-/v1/pods/shop/ledger-0": (
        ["Running since", "BestEffort"],
        ["nodes/-/node-", "statefulsets/shop/ledger", "persistentvolumeclaims/shop/receipts"],
    ),
    "batch/v1/jobs/shop/migrate": (["2 of 2", "sh -c date"], ["pods/shop/migrate-"]),
    CRONJOB: (["30 2 29 2 *", "At 02:30", "podium/sh"], ["serviceaccounts/shop/default"]),
    "autoscaling/v2/horizontalpodautoscalers/shop/storefront": (["3 to 9 replicas", "48 MiB"], [DEPLOYMENT]),
    "policy/v1/poddisruptionbudgets/shop/storefront": (["3, of which 2 must stay"], ["pods/shop/storefront-"]),
    SERVICE: (["7431", "8080/TCP", "storefront.shop.svc"], [DEPLOYMENT, INGRESS, "pods/shop/storefront-"]),
    "-/v1/services/shop/bank": (["ExternalName", "bank.example"], []),
    "discovery.k8s.io/v1/endpointslices/shop/warehouse": (["192.0.2.7", "5432/TCP"], ["services/shop/warehouse"]),
    INGRESS: (["*.shop.localhost/", "pay.localhost"], [SERVICE, "ingressclasses/-/edge"]),
    "networking.k8s.io/v1/ingressclasses/-/edge": (["example.com/edge"], [INGRESS]),
    "networking.k8s.io/v1/networkpolicies/shop/ledger": (
        ["Pods with app=storefront in this namespace", "8080/TCP", "This policy allows no traffic."],
        ["pods/shop/ledger-0"],
    ),
    "-/v1/configmaps/shop/settings": (["EUR", MARKUP, "12 B of binary data"], [DEPLOYMENT]),
    SECRET: (["Opaque", "password", "9 B"], [DEPLOYMENT, "pods/shop/storefront-"]),
    "-/v1/persistentvolumeclaims/shop/receipts": (
        ["10 GiB", "23.4 GiB"],
        ["persistentvolumes/-/disk-1", "storageclasses/-/archive", "pods/shop/ledger-0"],
    ),
    "-/v1/persistentvolumes/-/disk-1": (["23.4 GiB", "/srv/disk-1"], ["persistentvolumeclaims/shop/receipts"]),
    "storage.k8s.io/v1/storageclasses/-/archive": (["kubernetes.io/no-provisioner"], ["persistentvolumes/-/disk-1"]),
    "-/v1/serviceaccounts/shop/storefront": (
        ["system:serviceaccount:shop:storefront"],
        ["rolebindings/shop/observers", DEPLOYMENT],
    ),
    f"{RBAC}/roles/shop/observer": (["services, deployments, cronjobs"], ["rolebindings/shop/observers"]),
    f"{RBAC}/rolebindings/shop/observers": ([], ["roles/shop/observer", "serviceaccounts/shop/storefront"]),
    f"{RBAC}/clusterroles/-/cluster-admin": (["Verbs"], ["clusterrolebindings/-/cluster-admin"]),
    f"{RBAC}/clusterrolebindings/-/cluster-admin": (["system:masters"], ["clusterroles/-/cluster-admin"]),
    "-/v1/nodes/-/node-1": (["23.4 GiB", "8 cores", "InternalIP"], ["pods/shop/collector-"]),
    "-/v1/namespaces/-/shop": ([], [DEPLOYMENT, SERVICE, CRONJOB, "resourcequotas/shop/budget"]),
    "-/v1/resourcequotas/shop/budget": (["requests.storage", "10 GiB", "50 GiB"], []),
    "-/v1/limitranges/shop/sizes": (["storage 20 GiB"], []),
    "-/v1/events/shop/sold-out": (["SoldOut", MARKUP], [DEPLOYMENT]),
    "apiextensions.k8s.io/v1/customresourcedefinitions/-/services.example.com": (["Database engine"], []),
    CUSTOM: (
        ["Database engine", "The software that stores the data.", "23.4 GiB", "false", "Provisioned", "javascript:"],
        [SECRET, DEPLOYMENT],
    ),
}
"""For the address of each object: texts that its overview shows, and parts of the addresses that it links to."""


@pytest.fixture(scope="module")
def cluster():
    behaviour = Behaviour(cpu_millis=50, memory_bytes=20 * 2**20, log_lines=LOG_LINES)
    rules = [Rule(behaviour, image="podium/web"), Rule(Behaviour(run_seconds=0.1, exit_code=3), image="podium/crash")]
    with Cluster.start(nodes=2, serve=True, cpu="8", memory="24578788Ki", behaviours=rules) as started:
        built_in_objects, _, custom_object = OBJECTS.read_text().rpartition("---")
        started.apply(built_in_objects)
        started.wait("customresourcedefinition/services.example.com", "Established")
        started.apply(custom_object)
        set_ingress_ports(started, [])
        yield started


@pytest.fixture(scope="module")
def browser():
    with launch_chromium() as chromium:
        yield chromium


@pytest.fixture(scope="module")
def page(browser, cluster):
    return log_in_as_admin(browser, cluster)


def set_ingress_ports(cluster, ports, namespace="shop"):
    """Write the status of the Ingress as its controller would."""
    entry = {"ip": "127.0.0.1", "ports": [{"port": port, "protocol": "TCP"} for port in ports]}
    change = {"status": {"loadBalancer": {"ingress": [entry]}}}
    cluster.call(cluster.cluster.client.patch(INGRESSES, "storefront", namespace, change, subresource="status"))


def show_object(page, address):
    show_screen(page, f"object/{address}")
    kind_link = page.locator(f'.title a[href$="{"/".join(address.split("/")[:3])}"]')
    expect(kind_link).to_be_visible()
    expect(page.get_by_role("heading", level=1)).to_contain_text(address.split("/")[-1].partition("?")[0])


def get_section(page, title):
    return page.get_by_role("region", name=title, exact=True)


@pytest.mark.parametrize("address", OVERVIEWS)
def test_an_overview_shows_the_object_and_links_to_related_objects(page, address):
    texts, links = OVERVIEWS[address]
    show_object(page, address)
    overview = page.locator("main > .panels")
    for text in texts:
        expect(overview).to_contain_text(text)
    for link in links:
        expect(overview.locator(f'a[href^="/ui/object/"][href*="/{link}"]').first).to_be_visible()
    assert not re.search(r"\dKi\b|undefined|NaN|\[object", overview.inner_text())
    assert page.locator('img, [role=alert], a:not([href^="/ui/"], [href^="http"])').count() == 0


@pytest.mark.parametrize(
    ("address", "cpu", "memory"),
    [
        ("-/v1/pods/shop/ledger-0", "50 millicores", "20 MiB"),
        (DEPLOYMENT, "150 millicores.*requested 300 millicores", "60 MiB.*requested 96 MiB.*limit 192 MiB"),
        ("-/v1/nodes/-/node-1", r"\d+ millicores.*allocatable 8 cores", r"\d+ MiB.*allocatable 23.3 GiB"),
    ],
)
def test_charts_show_the_usage_of_cpu_and_memory(page, address, cpu, memory):
    show_object(page, address)
    for title, figures in (("CPU", cpu), ("Memory", memory)):
        expect(get_section(page, title).locator(".figure")).to_have_text(re.compile(f"^{figures}"))
        expect(get_section(page, title).get_by_role("img", name=f"{title} over time")).to_be_visible()


def test_the_value_of_a_secret_is_hidden_until_the_user_asks_for_it(page):
    show_object(page, SECRET)
    expect(page.get_by_role("button", name="Show password")).to_be_visible()
    assert not re.search("swordfish|c3dvcmRmaXNo", page.content())
    page.get_by_role("button", name="Show password").click()
    expect(get_section(page, "Data")).to_contain_text("swordfish")
    assert "cashier" not in page.content()
    page.get_by_role("button", name="Hide password").click()
    expect(get_section(page, "Data")).not_to_contain_text("swordfish")


@pytest.mark.parametrize(("ports", "http", "https"), [([8080, 8443], ":8080", ":8443"), ([], "", "")])
def test_an_ingress_links_to_each_route_at_the_ports_that_serve_it(page, cluster, ports, http, https):
    set_ingress_ports(cluster, ports)
    show_object(page, INGRESS)
    urls = [
        f"http://shop.localhost{http}/",
        f"http://shop.localhost{http}/api",
        f"https://pay.localhost{https}/cart",
        f"http://127.0.0.1{http}/status",
    ]
    links = get_section(page, "Routes").locator("a[target=_blank]")
    expect(links).to_have_text(urls)
    assert [link.get_attribute("href") for link in links.all()] == urls


def test_services_without_endpoints_and_unserved_ingresses_need_attention(page, cluster):
    show_screen(page, "?ns=shop")
    entries = page.locator(".troubles li a", has_text=re.compile("^(service|ingress)/"))
    expect(entries).to_have_text(["service/checkout in shop", "ingress/admin in shop"])
    expect(page.locator(".troubles")).to_contain_text("ingressclass/nginx (spec.ingressClassName) does not exist")
    cluster.apply(
        """
        apiVersion: v1
        kind: Pod
        metadata: {name: checkout, namespace: shop, labels: {app: checkout}}
        spec: {containers: [{name: main, image: podium/web}]}
        """
    )
    expect(entries).to_have_text(["ingress/admin in shop"])


def test_an_ingress_whose_service_is_missing_needs_attention(page, cluster):
    cluster.apply("{apiVersion: v1, kind: Namespace, metadata: {name: blog}}")
    backend = "{service: {name: gone, port: {number: 80}}}"
    header = "apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: storefront}"
    cluster.apply(f"{{{header}, spec: {{defaultBackend: {backend}}}}}", namespace="blog")
    set_ingress_ports(cluster, [], namespace="blog")
    show_screen(page, "?ns=blog")
    expect(page.locator(".troubles li")).to_contain_text(re.compile("Problem.*service/gone, which does not exist"))


def test_a_crash_looping_pod_without_an_owner_needs_attention(page, cluster):
    cluster.apply("{apiVersion: v1, kind: Namespace, metadata: {name: lab}}")
    for name in ("web", "crash"):
        spec = f"{{containers: [{{name: main, image: podium/{name}}}]}}"
        cluster.apply(f"{{apiVersion: v1, kind: Pod, metadata: {{name: {name}}}, spec: {spec}}}", namespace="lab")
    show_screen(page, "?ns=lab")
    expect(page.locator(".troubles li")).to_contain_text([re.compile("Problem.*pod/crash in lab.*exit code")])
    expect(page.locator(".troubles li")).to_have_count(1)
    assert cluster.get("pod", "crash", namespace="lab")["status"]["phase"] == "Running"
    cluster.delete("pod", "crash", namespace="lab")
    expect(page.locator(".settled")).to_be_visible()


def test_enter_scales_a_workload(page, cluster):
    show_object(page, "apps/v1/replicasets/shop/cache")
    replicas = cluster.get("replicaset", "cache", namespace="shop")["spec"]["replicas"]
    for wanted in (replicas + 1, replicas):
        page.get_by_label("Number of replicas").fill(str(wanted))
        page.keyboard.press("Enter")
        expect(page.locator(".replicas .figure")).to_have_text(f"{wanted} of {wanted} ready")


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_an_uploaded_manifest_is_created(page, encoding):
    show_screen(page, "create")
    text = f"apiVersion: v1\r\nkind: ConfigMap\r\nmetadata: {{name: {encoding}}}\r\n"
    file = {"name": "map.yaml", "mimeType": "text/yaml", "buffer": text.encode(encoding)}
    page.get_by_label("Upload").set_input_files(file)
    expect(page.get_by_label("YAML")).to_contain_text(encoding)
    page.get_by_role("button", name="Create").click()
    expect(page.get_by_role("status").locator("p")).to_have_text([re.compile(f"Created.*{encoding}")])


def test_an_example_replaces_another_example_but_not_typed_text(page):
    show_screen(page, "create")
    editor = page.get_by_label("YAML")
    page.get_by_label("Example").select_option("ConfigMap")
    expect(editor).not_to_contain_text("kind: Deployment")
    editor.fill("# my text")
    page.get_by_label("Example").select_option("CronJob")
    expect(editor).to_contain_text(re.compile("# my text---.*kind: CronJob"))
    editor.fill("")


def test_run_now_starts_a_job_of_the_cronjob(page, cluster):
    show_object(page, CRONJOB)
    page.get_by_role("button", name="Run now").click()
    expect(page.get_by_role("heading", level=1)).to_have_text(re.compile(r"report-manual-\w+ Complete"))
    name = page.url.rpartition("/")[2]
    assert cluster.get("job", name, namespace="shop")["metadata"]["labels"]["task"] == "report"
    get_section(page, "Metadata").get_by_role("link", name="report").click()
    expect(get_section(page, "Jobs").get_by_role("link")).to_have_text([name])


def test_the_navigation_leads_to_config_maps_secrets_and_claims(page):
    show_screen(page, "?ns=shop")
    for title, name in (("ConfigMaps", "settings"), ("Secrets", "database"), ("Claims", "receipts")):
        page.get_by_role("navigation", name="Screens").get_by_role("link", name=title).click()
        expect(page.get_by_role("main").get_by_role("link", name=name, exact=True)).to_be_visible()


def test_the_list_of_pods_has_their_nodes_addresses_and_usage(page, cluster):
    pod = cluster.get("pod", "ledger-0", namespace="shop")
    show_screen(page, "browse/-/v1/pods?ns=shop&q=storefront")
    expect(page.get_by_role("row").last).to_contain_text(re.compile("50 millicores.*20 MiB"))
    show_screen(page, "browse/-/v1/pods?ns=shop&q=ledger-0")
    expect(page.get_by_role("row").last).to_contain_text(pod["status"]["podIP"])
    expect(page.get_by_role("row").last.get_by_role("link", name=pod["spec"]["nodeName"])).to_be_visible()


def test_the_first_screen_shows_the_usage_of_the_nodes(page):
    show_screen(page, "")
    expect(page.locator(".figures")).to_contain_text(re.compile(r"CPU used on nodes\d+ %Memory used on nodes\d+ %"))


def test_the_timeline_names_the_changed_fields(page, cluster):
    for colour in ("blue", MARKUP[:30]):
        cluster.apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "sun"}, "data": {"top": colour}})
    show_screen(page, "timeline?ns=default&q=sun")
    expect(page.locator(".fields")).to_have_text(f"data.top: blue → {MARKUP[:30]}")


def test_the_timeline_and_the_history_mark_a_gap(page):
    gap = {"after": 7, "until": 1 << 40, "began": "2026-01-01T00:00:00Z", "ended": "2026-01-01T00:10:00Z"}
    routes = re.compile(r"/podium/v1/(timeline|history)")
    page.route(routes, lambda route: route.fulfill(json={"changes": [], "versions": [], "next": 0, "gaps": [gap]}))
    try:
        for screen in ("timeline?ns=kube-public", f"object/{DEPLOYMENT}?tab=History"):
            show_screen(page, screen)
            expect(page.get_by_role("note")).to_contain_text("Gap: the changes between revision 7")
    finally:
        page.unroute(routes)


def test_idle_actors_are_hidden_until_the_user_asks(page):
    def build_actor(name, *children, **fields):
        idle = {"kind": "", "state": "running", "mailbox": 0, "perSecond": 0.5, "restarts": 0}
        return idle | {"name": name, "children": children} | fields

    workers = [build_actor("busy", perSecond=9), build_actor("crashed", restarts=1), build_actor("waiting")]
    tree = build_actor("root", build_actor("workers", *workers), build_actor("timers", build_actor("daily")))
    page.route("**/podium/v1/status", lambda route: route.fulfill(json={"watches": 0, "tree": tree}))
    try:
        show_screen(page, "actors")
        expect(page.locator(".leaf")).to_have_text(["busy", "crashed"])
        page.get_by_role("button", name="Show 1 idle").click()
        page.get_by_role("button", name="timers").click()
        expect(page.locator(".leaf")).to_have_text(["busy", "crashed", "waiting", "daily"])
    finally:
        page.unroute("**/podium/v1/status")


def test_the_navigation_leads_to_pods_services_and_events(page):
    show_screen(page, "?ns=shop")
    navigation = page.get_by_role("navigation", name="Screens")
    for title, text in (("Pods", "ledger-0"), ("Services", "7431/TCP"), ("Events", "Scheduled")):
        navigation.get_by_role("link", name=title).click()
        expect(page.get_by_role("heading", level=1)).to_have_text(title)
        expect(page.get_by_role("main")).to_contain_text(text)
    page.get_by_label("Only warnings").check()
    expect(page.get_by_role("main")).to_contain_text(f"SoldOut {MARKUP}")
    expect(page.get_by_role("main")).not_to_contain_text("Scheduled")


def test_colours_in_logs_are_shown_and_other_escape_sequences_are_dropped(page):
    show_object(page, "-/v1/pods/shop/ledger-0?tab=Logs")
    log = page.get_by_role("log")
    expect(log.locator("span")).to_have_text(["green", "plain", "red", "still red", f"link {MARKUP}"])
    green, plain, red, still_red, last = log.locator("span").evaluate_all(
        "spans => spans.map(span => getComputedStyle(span).color)"
    )
    assert len({green, plain, red}) == 3
    assert (still_red, last) == (red, plain)
    assert log.locator("a, img").count() == 0


def submit_manifests(page, text):
    page.get_by_role("textbox", name="YAML").fill(text)
    page.get_by_role("button", name="Create").click()


def test_create_names_the_object_that_fails_and_continues_after_a_correction(page, cluster):
    show_screen(page, "?ns=default")
    page.get_by_role("link", name="Create", exact=True).click()
    submit_manifests(page, "kind: ConfigMap\ndata:\n\tcolour: blue")
    expect(page.get_by_role("alert")).to_contain_text("line 3 is indented with a tab")
    manifests = [{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}} for name in ("sky", "Sea")]
    submit_manifests(page, yaml.safe_dump_all(manifests))
    expect(page.get_by_role("alert")).to_contain_text("ConfigMap Sea in default (line 6) was not created")
    submit_manifests(page, yaml.safe_dump_all(manifests).replace("Sea", "sea"))
    expect(page.get_by_role("status").get_by_role("link")).to_have_text(["sky", "sea"])
    assert cluster.find("configmap", "sea") is not None


def test_create_accepts_a_definition_together_with_an_object_of_its_kind(page, cluster):
    show_screen(page, "create?ns=shop")
    documents = OBJECTS.read_text().split("---")[-2:]
    submit_manifests(page, "---".join(documents).replace("example.com", "example.org"))
    expect(page.get_by_role("status").get_by_role("link")).to_have_text(["services.example.org", "orders"])
    page.get_by_role("link", name="orders").click()
    expect(get_section(page, "Summary")).to_contain_text("postgres")


def test_every_example_of_create_is_accepted(page, cluster):
    show_screen(page, "create")
    for kind in ("Service", "Deployment", "Ingress", "CronJob", "ConfigMap"):
        page.get_by_label("Example").select_option(kind)
        expect(page.get_by_role("textbox", name="YAML")).to_contain_text(f"kind: {kind}")
        page.get_by_role("button", name="Create").click()
        expect(page.get_by_role("status")).to_have_text(f"Created {kind} hello in default")
        assert cluster.find(kind, "hello") is not None


def log_in_as_account(browser, page, account):
    """A new page for a ServiceAccount of the namespace ``shop``."""
    request = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {}}
    admin_token = page.evaluate("JSON.parse(localStorage['podium.session']).token")
    server = page.url.partition("/ui/")[0]
    token_url = f"{server}/api/v1/namespaces/shop/serviceaccounts/{account}/token"
    response = page.request.post(token_url, data=request, headers={"Authorization": f"Bearer {admin_token}"})
    observer = open_page(browser)
    observer.goto(f"{server}/ui/object/{DEPLOYMENT}")
    observer.get_by_label("Or paste a bearer token").fill(response.json()["status"]["token"])
    observer.get_by_role("button", name="Log in").click()
    return observer


def test_a_user_who_may_list_but_not_watch_sees_changes(browser, page, cluster):
    cluster.apply("{apiVersion: v1, kind: ServiceAccount, metadata: {name: lister, namespace: shop}}")
    cluster.apply(
        [build_cluster_role("list", ["list"]), build_binding("list", "shop", "system:serviceaccount:shop:lister")]
    )
    observer = log_in_as_account(browser, page, "lister")
    expect(observer.get_by_text("you may not read deployment/")).to_be_visible()
    show_screen(observer, "object/rbac.authorization.k8s.io/v1/roles/shop/late")
    expect(observer.get_by_text("shop/late does not exist")).to_be_visible()
    cluster.apply(build_role("late"), namespace="shop")
    expect(observer.get_by_role("navigation", name="Views of this object")).to_be_visible()
    expect(observer.locator(".lost[role=alert]")).to_have_count(0)
    observer.context.close()


def test_a_user_with_few_permissions_is_told_what_is_missing(browser, page, cluster):
    observer = log_in_as_account(browser, page, "storefront")
    expect(get_section(observer, "CPU and memory")).to_contain_text("You do not have permission")
    expect(get_section(observer, "Related objects")).to_contain_text(re.compile("Services.*storefront.*replicasets"))
    for address, refused in (
        (f"object/{DEPLOYMENT}?tab=Logs", "pods in the namespace shop."),
        (f"object/{SERVICE}", "endpointslices in the namespace shop."),
        (f"object/{CRONJOB}", "jobs in the namespace shop."),
        (f"object/{SECRET}", "secrets in the namespace shop."),
        ("browse/-/v1/pods", "pods across the cluster."),
        ("events?ns=shop", "events in the namespace shop."),
    ):
        show_screen(observer, address)
        expect(observer.get_by_role("main")).to_contain_text(f"You do not have permission to list {refused}")
        expect(observer.get_by_text(re.compile("^(Run now|Create|Problem)$"))).to_have_count(0)
    show_screen(observer, "?ns=default")
    expect(observer.get_by_text(re.compile("Not checked: .*pods.*which you may not list"))).to_be_visible()
    expect(observer.locator(".settled")).to_have_count(0)
    show_screen(observer, "workloads")
    expect(observer.get_by_text("If your permissions apply to one namespace, enter its name above.")).to_be_visible()
    observer.context.close()


def test_objects_with_unusual_names_open_from_the_timeline(page, cluster):
    for name in ("login:developers", "".join(PUNCTUATED_NAMES)):
        cluster.apply(build_role(name))
        cluster.apply(build_role(name, team="changed"))
        show_screen(page, "timeline?ns=default")
        page.get_by_role("link", name=f"role/{name}", exact=True).first.click()
        tabs = page.get_by_role("navigation", name="Views of this object")
        for tab, text in (("Why", f"created role/{name}"), ("History", "team: changed")):
            tabs.get_by_role("link", name=tab, exact=True).click()
            expect(page.get_by_role("main")).to_contain_text(text)


def test_no_screen_shows_the_value_of_a_secret_before_the_user_asks(page, cluster):
    value, secret = "bWFya2Vy", {"apiVersion": "v1", "kind": "Secret"}
    revisions = []
    for data in ({}, {"password": value}):
        annotations = {"kubectl.kubernetes.io/last-applied-configuration": str(data)}
        [written] = cluster.apply(secret | {"metadata": {"name": "vault", "annotations": annotations}, "data": data})
        revisions.append(written.metadata.resourceVersion)
    main = page.get_by_role("main")
    show_screen(page, "object/-/v1/secrets/default/vault")
    tabs = page.get_by_role("navigation", name="Views of this object")
    for tab, text in (
        ("Overview", "password"),
        ("Why", "password"),
        ("YAML", "this Secret"),
        ("History", "Secret had"),
    ):
        tabs.get_by_role("link", name=tab, exact=True).click()
        expect(main).to_contain_text(text)
        assert not re.search(f"{value}|>marker<", page.content()), tab
    show_screen(page, "timeline?ns=default&from={}&to={}".format(*revisions))
    page.get_by_role("button", name="secret/vault changed").click()
    button = page.get_by_role("button", name="Show the values")
    expect(button).to_be_visible()
    assert value not in page.content()
    button.click()
    expect(main).to_contain_text(value)


def test_the_overviews_are_accessible_and_fit_a_phone(page):
    page.set_viewport_size({"width": 390, "height": 900})
    for address in (INGRESS, CUSTOM, "-/v1/configmaps/shop/settings"):
        show_object(page, address)
        expect(page.locator("main > .panels")).to_contain_text(OVERVIEWS[address][0][1])
        assert list_accessibility_violations(page) == [], address
        assert page.evaluate("document.documentElement.scrollWidth <= innerWidth"), address
    page.set_viewport_size({"width": 1280, "height": 900})
