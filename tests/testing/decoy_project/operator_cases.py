"""``beside.kopf`` with operators of several modules."""

import importlib
import socket
import sys

import decoy
import pytest

from podium import StatusError

pytestmark = pytest.mark.cluster(nodes=0)

HANDLER = """
import kopf
CALLS = []
@kopf.on.event("namespaces", when=lambda name, **_: name == "default")
async def record(**_):
    CALLS.append(1)
    create_note({name!r})
def create_note(name):
    import kubernetes
    kubernetes.client.CoreV1Api().create_namespaced_config_map("default", dict(metadata=dict(name=name)))
"""
STALE_CLIENTS = {
    "official": "import kubernetes as k\nk.config.load_kube_config()\nclass API: core = k.client.CoreV1Api()",
    "kr8s": "import kr8s, functools\nAPI = functools.cache(lambda: kr8s.api())\nAPI()",
    "lightkube": "import lightkube\nAPI = {'main': lightkube.Client()}",
    "pykube": "import pykube\nAPI = pykube.HTTPClient(pykube.KubeConfig.from_env())",
}
FILES = {
    "main.py": "import shop",
    "shop/__init__.py": "from .handlers import orders\nfrom . import clients",
    "shop/handlers/orders.py": HANDLER.format(name="orders"),
    "shop/clients.py": """
import kopf, kubernetes, prometheus_client
prometheus_client.REGISTRY.unregister(prometheus_client.GC_COLLECTOR)
ORDERS = prometheus_client.Counter("orders", "Orders.")
kubernetes.config.load_kube_config()
kubernetes.client.CoreV1Api().create_namespaced_config_map("default", {"metadata": {"name": "imported"}})
@kopf.on.cleanup()
def clean_up(**_):
    kubernetes.config.load_kube_config()
    kubernetes.client.CoreV1Api().list_namespace()
""",
    "second.py": HANDLER.format(name="second"),
    "threaded.py": HANDLER.format(name="threaded").replace("async ", ""),
    "early/__init__.py": "from . import handlers",
    "early/handlers.py": HANDLER.format(name="early"),
    "unrelated.py": HANDLER.format(name="unrelated"),
    "uses_early.py": "import importlib\nimportlib.import_module('early')",
    "explicit.py": "import decoy, kubernetes as k\n"
    "k.client.CoreV1Api(API := k.config.new_client_from_config(str(decoy.KUBECONFIG))).list_namespace()",
    "login.py": """
import decoy, kopf
CALLS = []
@kopf.on.login()
def log_in(**_):
    CALLS.append(1)
    return kopf.ConnectionInfo(server=f"http://127.0.0.1:{decoy.PORT}", priority=100)
""",
    "serving.py": """
import kopf, os, prometheus_client
prometheus_client.start_http_server(int(os.environ["PORT"]), "127.0.0.1")
@kopf.on.startup()
def configure(settings, **_):
    settings.admission.server = kopf.WebhookServer(addr="127.0.0.1", certfile="/absent.pem", pkeyfile="/absent.pem")
    settings.admission.managed = "own.example.com"
@kopf.on.validate("secrets")
def refuse(**_):
    raise kopf.AdmissionError("no secrets")
""",
    "state.py": "API = None",
    "connecting.py": "import kopf, kubernetes, state\n@kopf.on.startup()\n"
    "def connect(**_): state.API = kubernetes.client.CoreV1Api()",
    "retrying.py": "import kopf\n@kopf.on.startup()\ndef start(**_): raise KeyError('NAMESPACE')",
    "failing.py": "import kopf\n@kopf.on.startup()\ndef start(**_): raise kopf.PermanentError('no')",
    **{f"stale_{name}.py": source for name, source in STALE_CLIENTS.items()},
    **{f"uses_{name}.py": f"from stale_{name} import API\nraise SystemError" for name in STALE_CLIENTS},
    "uses_later.py": "def handle():\n    import stale_official",
}


@pytest.fixture(scope="module", autouse=True)
def project(request):
    """Write the operators, and import some of their modules as a unit test would."""
    for name, source in FILES.items():
        (path := request.path.parent / name).parent.mkdir(parents=True, exist_ok=True)
        path.write_text(source)
    importlib.invalidate_caches()
    for name in ("early", "state", "unrelated", *(f"stale_{name}" for name in STALE_CLIENTS)):
        importlib.import_module(name)
    decoy.CONNECTIONS.clear()


@pytest.mark.parametrize("sources", [("main.py", "second.py"), ("shop/", "second"), ("shop.clients", "second.py")])
def test_each_test_imports_the_operator_anew(cluster, beside, sources):
    beside.kopf(*sources)
    for name in ("imported", "orders", "second"):
        cluster.wait(f"configmap/{name}", "exists")


@pytest.mark.parametrize("source", ["uses_early.py", "early"])
def test_a_module_that_the_tests_imported_keeps_its_handlers_and_its_identity(cluster, beside, monkeypatch, source):
    monkeypatch.setattr("early.handlers.CALLS", calls := [])
    beside.kopf(source)
    cluster.wait("configmap/early", "exists")
    assert (calls, sys.modules["unrelated"].CALLS) == ([1], [])


@pytest.mark.parametrize("attempt", range(2))
async def test_a_test_can_import_and_patch_a_module_first(cluster, beside, monkeypatch, attempt):
    monkeypatch.setattr("second.CALLS", calls := [])
    await beside.kopf("second")
    await cluster.wait("configmap/second", "exists")
    assert calls == [1]


@pytest.mark.cluster(clock="virtual")
def test_the_official_client_works_in_virtual_time(cluster, beside):
    beside.kopf("threaded.py")
    cluster.wait("configmap/threaded", "exists")


def test_an_operator_with_a_client_of_an_earlier_lookup_does_not_start(beside):
    for name in (*STALE_CLIENTS, "later"):
        with pytest.raises(RuntimeError, match=rf"not started: stale_\w+\.API holds a client for .*:{decoy.PORT}"):
            beside.kopf(f"uses_{name}.py")


def test_an_explicitly_configured_client_keeps_its_server(beside):
    beside.kopf("explicit.py")
    assert decoy.CONNECTIONS
    decoy.CONNECTIONS.clear()


def test_a_login_to_the_developers_cluster_is_replaced(cluster, beside):
    beside.kopf("login", "second.py")
    cluster.wait("configmap/second", "exists")
    assert sys.modules["login"].CALLS == [1]


@pytest.fixture(scope="module")
def port():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


@pytest.mark.parametrize("attempt", range(2))
def test_an_operator_may_configure_its_own_servers(cluster, beside, monkeypatch, port, attempt):
    monkeypatch.setenv("PORT", str(port))
    beside.kopf("serving.py")
    with pytest.raises(StatusError, match="no secrets"):
        cluster.apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "one"}})


@pytest.mark.parametrize("attempt", range(2))
def test_a_startup_handler_may_replace_the_client_of_an_earlier_test(beside, attempt):
    beside.kopf("connecting.py")
    assert sys.modules["state"].API.list_namespace().items


def test_a_remaining_client_of_an_earlier_test_is_refused(beside):
    with pytest.raises(Exception, match="handlers failed") as failure:
        beside.kopf("state")
    assert "state.API holds a client" in str(failure.value.__cause__)


def test_a_failed_start_is_raised(beside, monkeypatch):
    with pytest.raises(FileNotFoundError, match=r"no file or package absent\.py"):
        beside.kopf("absent.py")
    with pytest.raises(Exception, match="handlers failed"):
        beside.kopf("failing.py")
    monkeypatch.setattr("orchestrator.testing.operators.running.START_SECONDS", 0)
    with pytest.raises(TimeoutError, match="startup handlers did not succeed"):
        beside.kopf("retrying.py")
