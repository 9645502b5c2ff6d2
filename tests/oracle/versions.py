"""Record a real kube-apiserver under other versions, gates and flags: ``make oracle-versions``.

For each variant, ``facts/versions/`` has the enabled gates, discovery and the responses to ``gate_cases``. For each
version it also has the default roles, and those responses to the other cases that differ from the default version.
The newest version is recorded from the kube-apiserver of its own release, so it must be named in the arguments.
"""

import argparse
import gzip
import json
import re
from fnmatch import fnmatch
from typing import Any

from orchestrator.version import DEFAULT_MINOR, NEWEST_MINOR, OLDEST_MINOR
from tests.oracle.cases import HERE, Case, setup
from tests.oracle.gate_cases import gate_cases
from tests.oracle.groups import GROUPS
from tests.oracle.record import FACTS, ApiServerClient, run_kubernetes
from tests.oracle.release_cases import release_cases

VERSIONS = tuple(f"1.{minor}" for minor in range(OLDEST_MINOR, NEWEST_MINOR + 1))
OTHER_VERSIONS = tuple(version for version in VERSIONS if version != f"1.{DEFAULT_MINOR}")
LATER_VERSIONS = VERSIONS[DEFAULT_MINOR - OLDEST_MINOR + 1 :]
EVERYTHING = {"feature-gates": "AllAlpha=true,AllBeta=true,StorageVersionAPI=false", "runtime-config": "api/all=true"}
"""With StorageVersionAPI, kube-apiserver often fails to start on a busy machine."""
PLUGINS = (
    "AlwaysPullImages,DenyServiceExternalIPs,ExtendedResourceToleration,LimitPodHardAntiAffinityTopology,"
    "NamespaceExists,OwnerReferencesPermissionEnforcement,PodNodeSelector"
)
VARIANTS: dict[str, dict[str, str]] = {
    **{version: {"emulated-version": version} for version in VERSIONS},
    # kube-apiserver 1.37 does not start as 1.34 with either of these two gates.
    "1.34-everything": {
        **EVERYTHING,
        "emulated-version": "1.34",
        "feature-gates": EVERYTHING["feature-gates"] + ",EventedPLEG=false,MutatingAdmissionPolicy=false",
    },
    "1.35-no-beta": {"emulated-version": "1.35", "feature-gates": "AllBeta=false"},
    "1.37-everything": EVERYTHING,
    "1.37-plugins": {
        "enable-admission-plugins": PLUGINS,
        "runtime-config": "resource.k8s.io/v1beta2,policy/v1=false,apps/v1/daemonsets=false",
    },
}


def read_discovery(server: ApiServerClient) -> dict[str, Any]:
    """The reported version, and the discovery entry of every resource by its path."""
    version = server.send(Case("", "GET", "/version"))["body"]
    groups = server.send(Case("", "GET", "/apis"))["body"]["groups"]
    roots = ["/api/v1", *(f"/apis/{entry['groupVersion']}" for group in groups for entry in group["versions"])]
    lists = [server.send(Case("", "GET", root))["body"] for root in roots]
    resources = {f"{body['groupVersion']}/{entry['name']}": entry for body in lists for entry in body["resources"]}
    for entry in resources.values():
        entry.pop("storageVersionHash", None)  # It describes the server's own storage, and clients treat it as opaque.
    return {"version": version, "resources": resources}


def read_gates(server: ApiServerClient) -> dict[str, bool]:
    metrics = server.exchange("GET", "/metrics", None, server.authorization)[2].decode()
    rows = re.findall(r'^kubernetes_feature_enabled\{name="(\w+)".*\} ([01])$', metrics, re.MULTILINE)
    return {name: value == "1" for name, value in rows if name not in ("AllAlpha", "AllBeta")}


def read_roles(server: ApiServerClient) -> dict[str, Any]:
    """The default roles and bindings by kind, namespace and name, without the rules that aggregation collects."""
    roles = {}
    for plural in ("clusterroles", "clusterrolebindings", "roles", "rolebindings"):
        path = f"/apis/rbac.authorization.k8s.io/v1/{plural}"
        for obj in json.loads(server.exchange("GET", path, None, server.authorization)[2])["items"]:
            metadata = obj["metadata"]
            fields = ("aggregationRule",) if "aggregationRule" in obj else ("rules", "roleRef", "subjects")
            content = {"labels": metadata.get("labels"), **{field: obj[field] for field in fields if obj.get(field)}}
            roles[f"{plural}/{metadata.get('namespace', '')}/{metadata['name']}"] = content
    return roles


def send_gate_cases(server: ApiServerClient, variant: str) -> dict[str, Any]:
    for case in setup():
        server.send(case)
    cases = (*gate_cases(), *(release_cases() if variant in LATER_VERSIONS else ()))
    return {case.name: server.send(case) for case in cases}


def record_changed_responses(server: ApiServerClient) -> dict[str, dict[str, Any]]:
    for case in setup():
        server.send(case)
    changed = {}
    for group, cases in GROUPS.items():
        latest = json.loads((FACTS / f"{group}.json").read_text())
        responses = {case.name: server.send(case) for case in cases()}
        changed[group] = {name: response for name, response in responses.items() if response != latest[name]}
    return changed


def load_variant(name: str) -> dict[str, Any]:
    return json.loads(gzip.decompress((FACTS / "versions" / f"{name}.json.gz").read_bytes()))


def load_known_differences(variant: str) -> set[str]:
    """The cases of ``known_versions.txt`` for a variant. Each line has patterns of variants, a bar, and a case."""
    lines = [line for line in (HERE / "known_versions.txt").read_text().splitlines() if not line.startswith("#")]
    rows = [line.split(" | ") for line in lines]
    return {case for patterns, case in rows if any(fnmatch(variant, pattern) for pattern in patterns.split())}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--apiserver", required=True)
    parser.add_argument("--etcd", required=True)
    parser.add_argument("variants", nargs="*", default=[name for name in VARIANTS if name not in LATER_VERSIONS])
    options = parser.parse_args()
    (FACTS / "versions").mkdir(exist_ok=True)
    for name in options.variants:
        flags = [f"--{flag}={value}" for flag, value in VARIANTS[name].items()]
        with run_kubernetes(options.apiserver, options.etcd, flags) as server:
            facts = {"gates": read_gates(server), **read_discovery(server), "responses": send_gate_cases(server, name)}
            if name in VERSIONS:
                facts["roles"] = read_roles(server)
        if name in OTHER_VERSIONS:
            with run_kubernetes(options.apiserver, options.etcd, flags) as server:
                facts["changed"] = record_changed_responses(server)
        text = json.dumps(facts, indent=1, sort_keys=True)
        (FACTS / "versions" / f"{name}.json.gz").write_bytes(gzip.compress(text.encode(), mtime=0))
        print(f"{name}: {len(facts['resources'])} resources, {len(facts['responses'])} responses", flush=True)


if __name__ == "__main__":
    main()
