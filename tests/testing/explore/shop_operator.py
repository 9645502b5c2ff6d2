"""A small operator that starts quickly. Each argument switches one planted bug on.

With the argument ``delete``, the program deletes the sample instead, and fails if the sample stays.
"""

import base64
import http.client
import json
import os
import queue
import ssl
import sys
import tempfile
import threading
import time
import traceback
from pathlib import Path

BUGS = set(sys.argv[1:])
SHOPS, CORE = "/apis/example.com/v1/namespaces/default/shops", "/api/v1/namespaces/default"
CONFIG_MAPS, SECRETS, ACCOUNTS = f"{CORE}/configmaps", f"{CORE}/secrets", f"{CORE}/serviceaccounts"
JOBS = "/apis/batch/v1/namespaces/default/jobs"
PASSWORD = os.urandom(8).hex()

config = json.loads(Path(os.environ["KUBECONFIG"]).read_text())
cluster, user = config["clusters"][0]["cluster"], config["users"][0]["user"]
context = ssl.create_default_context(cadata=base64.b64decode(cluster["certificate-authority-data"]).decode())
with tempfile.NamedTemporaryFile(buffering=0) as pair:
    pair.write(b"\n".join(base64.b64decode(user[f"client-{part}-data"]) for part in ("certificate", "key")))
    context.load_cert_chain(pair.name)
work, account_times = queue.Queue(), queue.Queue()


def send(method, path, body=None):
    connection = http.client.HTTPSConnection(cluster["server"].removeprefix("https://"), context=context)
    kind = "merge-patch+json" if method == "PATCH" else "json"
    connection.request(method, path, body and json.dumps(body), {"Content-Type": f"application/{kind}"})
    return connection.getresponse()


def call(method, path, body=None, *, no_retry=""):
    """Returns None for an error. A server error is retried, unless the bug ``no_retry`` is on."""
    while (response := send(method, path, body)).status >= 500 and no_retry not in BUGS:
        time.sleep(0.05)
    return json.load(response) if response.status < 300 else None


def watch(path, on_event):
    def follow():
        for line in send("GET", f"{path}?watch=1"):
            on_event(json.loads(line))

    threading.Thread(target=follow, daemon=True).start()


def build_child(shop, name, **fields):
    owner = {"apiVersion": "example.com/v1", "kind": "Shop", "name": "shop", "uid": shop["metadata"]["uid"]}
    return {"metadata": {"name": name, "ownerReferences": [owner | {"controller": True}]}, **fields}


def reconcile_secrets(shop):
    if not call("GET", f"{SECRETS}/login") or "memory" in BUGS:
        secret = build_child(
            shop, "login", stringData={"password": PASSWORD if "memory" in BUGS else os.urandom(8).hex()}
        )
        call("POST", SECRETS, secret) or call("PATCH", f"{SECRETS}/login", secret)
    if not call("GET", f"{SECRETS}/key", no_retry="read"):
        secret = build_child(shop, "key", stringData={"key": os.urandom(8).hex()})
        call("POST", SECRETS, secret) or call("PATCH", f"{SECRETS}/key", secret)


def reconcile_settings(shop):
    while "loop" in BUGS and "theme" not in shop["spec"]:
        shop = call("GET", f"{SHOPS}/shop")
        time.sleep(0.05)
    theme = shop["spec"]["theme"] if "optional" in BUGS else shop["spec"].get("theme", "plain")
    settings = build_child(shop, "settings", data={"theme": theme, **shop["spec"].get("settings", {})})
    call("POST", CONFIG_MAPS, settings) or call(
        "PATCH" if "merge" in BUGS else "PUT", f"{CONFIG_MAPS}/settings", settings
    )


def reconcile_account(shop):
    """The bug waits for a second event, if the first event has arrived well before the response."""
    if call("POST", ACCOUNTS, build_child(shop, "shop")):
        response_time = time.monotonic()
        if account_times.get() < response_time - 0.5 and "race" in BUGS:
            account_times.get()


def reconcile_version(shop):
    version, token = shop["spec"]["version"], build_child(shop, "token", stringData={"token": os.urandom(8).hex()})
    call("POST", SECRETS, token)
    if shop.get("status", {}).get("version", version) != version:
        call("POST", CONFIG_MAPS, build_child(shop, "backup"), no_retry="backup")
        call("PATCH", f"{SECRETS}/token", token, no_retry="rotation")
        call("DELETE", f"{CONFIG_MAPS}/backup")
    call("PATCH", f"{SHOPS}/shop/status", {"status": {"version": version}})


def reconcile_job(shop):
    """This is correct if the Job outlasts a retry."""
    if not shop.get("status"):
        pod = {"restartPolicy": "Never", "containers": [{"name": "load", "image": "load"}]}
        call("POST", JOBS, build_child(shop, "load", spec={"ttlSecondsAfterFinished": 0, "template": {"spec": pod}}))
        call("PATCH", f"{SHOPS}/shop/status", {"status": {"version": shop["spec"]["version"]}})


def reconcile(shop):
    if "deletionTimestamp" in shop["metadata"] and "stuck" not in BUGS:
        call("PATCH", f"{SHOPS}/shop", {"metadata": {"finalizers": None}}, no_retry="finalizer")
        return
    call("PATCH", f"{SHOPS}/shop", {"metadata": {"finalizers": ["example.com/shop"]}})
    if "leak" in BUGS:
        call("POST", CONFIG_MAPS, {"metadata": {"name": "forgotten"}})
    if "invalid" in BUGS:
        call("POST", f"{CORE}/services", build_child(shop, "shop", spec={"ports": [{"port": 543210}]}))
    for part in (reconcile_account, reconcile_secrets, reconcile_settings, reconcile_version):
        part(shop)


def run_operator():
    """With the argument ``job``, the operator only runs a Job."""
    watch(SHOPS, work.put)
    watch(ACCOUNTS, lambda event: event["object"]["metadata"]["name"] == "shop" and account_times.put(time.monotonic()))
    watch(CONFIG_MAPS, lambda event: event["type"] == "DELETED" and "deaf" not in BUGS and work.put(event))
    while work.get():
        if shop := call("GET", f"{SHOPS}/shop"):
            try:
                (reconcile_job if "job" in BUGS else reconcile)(shop)
            except KeyError:  # Frameworks recover in the same way.
                traceback.print_exc()


def run_cached_operator():
    """A correct operator that reads the shop from its cache, and restores its ConfigMap."""
    events, is_due = [], threading.Event()
    watch(SHOPS, lambda event: (events.append(event), is_due.set()))
    watch(CONFIG_MAPS, lambda _: is_due.set())
    while is_due.wait():
        is_due.clear()
        if events and events[-1]["type"] != "DELETED":
            reconcile_settings(events[-1]["object"])


def delete_sample():
    call("DELETE", f"{SHOPS}/shop")
    for _ in range(20):
        time.sleep(0.2)
        if not call("GET", f"{SHOPS}/shop"):
            return
    sys.exit("the shop stays")


if __name__ == "__main__":
    if "delete" in BUGS:
        delete_sample()
    elif "cached" in BUGS:
        run_cached_operator()
    else:
        run_operator()
