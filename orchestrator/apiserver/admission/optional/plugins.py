"""The table of the admission plugins that are off by default."""

from collections.abc import Collection
from functools import partial

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apiserver.admission.optional import pods
from orchestrator.apiserver.admission.optional.owner_references import OwnerReferenceEnforcement, changes_owners
from orchestrator.apiserver.admission.optional.services import deny_new_external_ips
from orchestrator.apiserver.admission.plugins import Plugin, make_write_filter, restrict_to_creates
from orchestrator.apiserver.authorization.authorizer import Authorizer
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.writes.write import Operation, Write


def build_optional_plugins(
    names: Collection[str], mirror: ObjectMirror, kinds: ResourceCatalog, authorizer: Authorizer
) -> list[Plugin]:
    """The optional plugins among ``names``, in the order in which Kubernetes runs them."""
    pure_plugin = partial(Plugin, repeatable=True, thread_safe=True)
    pod_plugin = partial(pure_plugin, handles=make_write_filter("Pod"))
    owners = OwnerReferenceEnforcement(kinds, authorizer)
    plugins = (
        pure_plugin("NamespaceExists", partial(_require_namespace, mirror), _is_in_namespace),
        pod_plugin("LimitPodHardAntiAffinityTopology", pods.check_anti_affinity_topology),
        pod_plugin("AlwaysPullImages", pods.set_pull_policies, mutates=True),
        pod_plugin("AlwaysPullImages", pods.check_pull_policies),
        pod_plugin("PodNodeSelector", restrict_to_creates(partial(pods.merge_node_selector, mirror)), mutates=True),
        pod_plugin("PodNodeSelector", restrict_to_creates(partial(pods.check_node_selector, mirror))),
        pod_plugin("ExtendedResourceToleration", pods.tolerate_extended_resources, mutates=True),
        Plugin(
            "OwnerReferencesPermissionEnforcement",
            owners.check,
            owners.handles,
            is_external=True,
            concerns=changes_owners,
        ),
        pure_plugin("DenyServiceExternalIPs", deny_new_external_ips, make_write_filter("Service")),
    )
    return [plugin for plugin in plugins if plugin.name in names]


def _is_in_namespace(operation: Operation, resource: Resource, subresource: str) -> bool:
    return resource.namespaced and operation is not Operation.CONNECT


def _require_namespace(mirror: ObjectMirror, write: Write) -> None:
    if mirror.get(object_key("", "namespaces", "", write.call.namespace)) is None:
        raise errors.not_found("", "namespaces", write.call.namespace)
