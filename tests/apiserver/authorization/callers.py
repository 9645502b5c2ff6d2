"""Clients that the node authorizer or a webhook authorizes."""

from pathlib import Path
from typing import Any

import yaml

from orchestrator.apiserver.authorization.configuration import load_authorization_config
from orchestrator.apiserver.config import ServerConfig
from orchestrator.client.protocol import Identity
from tests.apiserver.external_service import ExternalService
from tests.apiserver.harness import ApiServerHarness


def as_kubelet(api: ApiServerHarness, name: str) -> ApiServerHarness:
    identity = Identity(f"system:node:{name}", ("system:nodes", "system:authenticated"), remote=True)
    return ApiServerHarness(api.system, api.api, identity)


def as_remote_user(api: ApiServerHarness, name: str, *groups: str) -> ApiServerHarness:
    return ApiServerHarness(api.system, api.api, Identity(name, groups, remote=True))


def config_with_webhook(service: ExternalService, folder: Path, *others: Any, **fields: Any) -> ServerConfig:
    connection = {"type": "KubeConfigFile", "kubeConfigFile": str(service.kubeconfig(folder, "/authorize"))}
    webhook = {
        "timeout": "3s",
        "subjectAccessReviewVersion": "v1",
        "failurePolicy": "NoOpinion",
        "connectionInfo": connection,
        "matchConditionSubjectAccessReviewVersion": "v1",
        **fields,
    }
    entries = [{"type": "Webhook", "name": "w", "webhook": webhook}, *others]
    head = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "AuthorizationConfiguration"}
    (folder / "authz.yaml").write_text(yaml.safe_dump({**head, "authorizers": entries}))
    return ServerConfig(authorizers=load_authorization_config(folder / "authz.yaml"))


async def grant(api, group, *rules):
    """Give a group these rules in all namespaces."""
    named = {"metadata": {"name": "granted"}}
    binding = {"roleRef": {"kind": "ClusterRole", "name": "granted"}, "subjects": [{"kind": "Group", "name": group}]}
    assert (await api.create("clusterroles", named | {"rules": rules})).code == 201
    assert (await api.create("clusterrolebindings", named | binding)).code == 201
