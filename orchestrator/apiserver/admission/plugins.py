"""Admission plugins: the built-in ones in Kubernetes' order, and what describes any plugin."""

from collections.abc import Callable, Iterable
from functools import partial
from typing import Any

import msgspec

from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apiserver.admission.claim_resize import check_claim_resize
from orchestrator.apiserver.admission.declared_features import check_declared_features
from orchestrator.apiserver.admission.gap_warnings import GapWarnings, warn_of_unenforced_policy
from orchestrator.apiserver.admission.ingress_class import set_ingress_class, warn_of_ignored_annotations
from orchestrator.apiserver.admission.limit_ranger import apply_limit_range_defaults, check_limits
from orchestrator.apiserver.admission.namespace_lifecycle import check_namespace
from orchestrator.apiserver.admission.node_taints import add_not_ready_taint
from orchestrator.apiserver.admission.pod_security import plugin as pod_security
from orchestrator.apiserver.admission.pod_security.plugin import PodSecurity
from orchestrator.apiserver.admission.priority import check_single_default, set_priority
from orchestrator.apiserver.admission.protection import FINALIZERS, add_protection_finalizer
from orchestrator.apiserver.admission.runtime_class import check_overhead, set_runtime_class
from orchestrator.apiserver.admission.secret_references import check_secret_references
from orchestrator.apiserver.admission.service_account import set_service_account
from orchestrator.apiserver.admission.storage_class import set_storage_class
from orchestrator.apiserver.admission.tolerations import add_default_tolerations
from orchestrator.apiserver.admission.topology_labels import PodTopologyLabels, may_assign_node
from orchestrator.apiserver.authorization.authorizer import Authorizer
from orchestrator.apiserver.authorization.nodes.restriction import NodeRestriction
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.registry.resize import check_resize_fits_node
from orchestrator.apiserver.storage import StoreClient
from orchestrator.apiserver.writes.write import Operation, Write

RequestFilter = Callable[[Operation, Resource, str], bool]
"""Says whether a plugin handles requests with this operation, resource and subresource."""

UPDATE_PLUGINS = frozenset(("DefaultTolerationSeconds", "PersistentVolumeClaimResize", "PodSecurity", "Priority"))
"""The built-in plugins that also run when an object is updated or patched."""


class Plugin(msgspec.Struct, frozen=True):
    """One admission plugin."""

    name: str
    run: Callable[[Write], Any]
    """Reads ``write.call``, ``write.old`` and ``write.new``; changes ``write.new`` in place if it ``mutates``. Raises
    ``StatusError`` to refuse. A coroutine function if ``is_external`` is true."""
    handles: RequestFilter = lambda operation, resource, subresource: True
    mutates: bool = False
    """A mutating plugin runs before preparation and validation. Other plugins see the object as it will be stored."""
    is_external: bool = False
    """Whether the plugin waits for an external service, such as a webhook. The write leaves the queue meanwhile."""
    reinvokes: bool = False
    """Whether the plugin may set ``Write.reinvokes`` although it is not an external plugin."""
    concerns: Callable[[Write], bool] = lambda write: True
    """Whether an external plugin has to call its service for this write. If no such plugin has to, the write stays
    in the queue; if one has to, the other external plugins run too."""
    needs_reinvocation: Callable[[Write], bool] | None = None
    """Says whether a mutating external plugin runs a second time, after the built-in plugins have seen the changes
    of the external services. None means never."""
    is_selection_cacheable: RequestFilter = lambda operation, resource, subresource: False
    """Says, for an operation, resource and subresource, whether ``concerns`` depends only on the new object and on
    mirrored objects. If so, ``writes.template_cache`` may be used for the writes that stay in the queue."""
    versions: Callable[[Write], Iterable[Resource]] | None = None
    """Returns the resources that a validating plugin's rules match. Their versions may differ from the requested
    one."""
    side_effects: bool = False
    """Whether the plugin has side effects. A dry run skips such a plugin."""
    rechecks: bool = False
    """Whether the plugin runs again after each wait for an external service, because its verdict may have changed."""
    of_nodes: bool = False
    """The plugin runs only for kubelets that connect over HTTPS."""
    repeatable: bool = False
    """Whether the result depends only on the request and on mirrored objects, so that ``writes.template_cache`` may
    reuse it."""
    thread_safe: bool = False
    """Whether ``run`` may run in a worker thread when the write is large or costly. Such a plugin may read the mirror,
    and uses any other state through ``offloading.call_on_loop``."""


def build_builtin_plugins(
    mirror: ObjectMirror, storage: StoreClient, config: ServerConfig, authorizer: Authorizer
) -> tuple[Plugin, ...]:
    """The plugins that ``config`` enables, in the order in which Kubernetes runs them.

    ResourceQuota is a stage of its own: it looks at all the writes of a turn.
    """
    security = PodSecurity(mirror, config.pod_security, audited=config.audit is not None)
    rows: tuple[tuple[str, Callable[[Write], None], RequestFilter, bool], ...] = (
        ("NamespaceLifecycle", partial(check_namespace, mirror), _needs_namespace, True),
        ("LimitRanger", partial(apply_limit_range_defaults, mirror), make_write_filter("Pod"), True),
        ("ServiceAccount", partial(set_service_account, mirror), make_write_filter("Pod"), True),
        ("TaintNodesByCondition", add_not_ready_taint, make_write_filter("Node"), True),
        ("Priority", partial(set_priority, mirror), make_write_filter("Pod"), True),
        ("DefaultTolerationSeconds", add_default_tolerations, make_write_filter("Pod"), True),
        ("DefaultStorageClass", partial(set_storage_class, mirror), make_write_filter("PersistentVolumeClaim"), True),
        ("StorageObjectInUseProtection", add_protection_finalizer, make_write_filter(*FINALIZERS), True),
        ("RuntimeClass", partial(set_runtime_class, mirror), make_write_filter("Pod"), True),
        ("DefaultIngressClass", partial(set_ingress_class, mirror), make_write_filter("Ingress"), True),
        (
            "PersistentVolumeClaimResize",
            partial(check_claim_resize, mirror),
            make_write_filter("PersistentVolumeClaim"),
            False,
        ),
        ("LimitRanger", partial(check_limits, mirror), make_write_filter("Pod"), False),
        ("ServiceAccount", partial(check_secret_references, mirror), make_write_filter("Pod"), False),
        ("Priority", partial(check_single_default, mirror), make_write_filter("PriorityClass"), False),
        ("PodSecurity", security.check, pod_security.handles_request, False),
        ("RuntimeClass", partial(check_overhead, mirror), make_write_filter("Pod"), False),
    )
    existing_pods = partial(security.warn_of_existing_pods, storage)
    restriction = NodeRestriction(storage, authorizer)
    external = (
        Plugin(
            "NodeDeclaredFeatureValidator", partial(check_declared_features, storage), _is_pod_resize, is_external=True
        ),
        Plugin("PodResizeValidator", partial(check_resize_fits_node, storage), _is_pod_resize, is_external=True),
        Plugin("PodSecurity", existing_pods, pod_security.handles_relabelling, is_external=True),
        Plugin(
            "NodeRestriction", restriction.check, restriction.handles, mutates=True, is_external=True, of_nodes=True
        ),
    )
    internal = [
        Plugin(
            name,
            run if name in UPDATE_PLUGINS else restrict_to_creates(run),
            handles,
            mutates=mutates,
            rechecks=name == "NamespaceLifecycle",  # Nothing would delete an object of a namespace that is gone.
            repeatable=True,
            thread_safe=True,
        )
        for name, run, handles, mutates in rows
    ]
    internal += [
        Plugin("LimitRanger", partial(check_limits, mirror), _is_pod_resize, repeatable=True),
        Plugin(
            "LimitRanger", partial(check_limits, mirror), make_write_filter("PersistentVolumeClaim"), repeatable=True
        ),
        Plugin("ServiceAccount", partial(check_secret_references, mirror), _adds_ephemeral_containers, repeatable=True),
    ]
    plugins = (*internal, *external, *_build_topology_plugins(storage))
    warn = partial(warn_of_ignored_annotations, mirror)
    gaps = GapWarnings(config.features.gates, config.node_runtime)
    always = [
        Plugin("IngressWarnings", warn, make_write_filter("Ingress"), repeatable=True, thread_safe=True),
        Plugin("GapWarnings", gaps.warn, gaps.handles, repeatable=True, thread_safe=True),
    ]
    if config.find_policy_gap is not None:
        warn_of_gap = partial(warn_of_unenforced_policy, config.find_policy_gap)
        always.append(Plugin("PolicyWarnings", warn_of_gap, make_write_filter("NetworkPolicy"), thread_safe=True))
    if config.node_runtime not in ("", "simulated"):
        from orchestrator.apiserver.admission.stand_ins import may_change_stand_in, warn_of_stand_in

        # The caches of repeatable plugins hold no write that changes one of these kinds.
        stand_ins = partial(warn_of_stand_in, mirror)
        always.append(Plugin("StandInWarnings", stand_ins, may_change_stand_in, repeatable=True, thread_safe=True))
    if config.warns_of_host_network:
        from orchestrator.apiserver.admission.shared_machine import may_reach_machine, warn_of_sharing

        always.append(Plugin("SharingWarnings", warn_of_sharing, may_reach_machine, repeatable=True, thread_safe=True))
    return (*(plugin for plugin in plugins if plugin.name in config.admission), *always)


def _build_topology_plugins(storage: StoreClient) -> tuple[Plugin, Plugin]:
    """The two parts of PodTopologyLabels. They are repeatable, because a write that reads a node makes no template."""
    labels = PodTopologyLabels(storage)
    make_plugin = partial(Plugin, "PodTopologyLabels", handles=may_assign_node, mutates=True, repeatable=True)
    return (
        make_plugin(labels.copy_from_local_store),
        make_plugin(labels.copy_from_remote_store, is_external=True, concerns=labels.needs_remote_read),
    )


def restrict_to_creates(run: Callable[[Write], None]) -> Callable[[Write], None]:
    """Run the plugin only for creations. An update or patch of a missing object also creates it, which the request
    alone does not show."""

    def run_on_create(write: Write) -> None:
        if write.old is None or write.action.operation is not Operation.UPDATE:
            run(write)

    return run_on_create


def make_write_filter(*kinds: str) -> RequestFilter:
    """Returns a filter for the requests that may create an object of one of Kubernetes' own ``kinds``."""

    def handles(operation: Operation, resource: Resource, subresource: str) -> bool:
        writes = operation in (Operation.CREATE, Operation.UPDATE) and not subresource
        return writes and resource.kind in kinds and not isinstance(resource, CustomResource)

    return handles


def _is_pod_resize(operation: Operation, resource: Resource, subresource: str) -> bool:
    return subresource == "resize" and operation is Operation.UPDATE and resource.kind == "Pod" and not resource.group


def _adds_ephemeral_containers(operation: Operation, resource: Resource, subresource: str) -> bool:
    return subresource == "ephemeralcontainers" and operation is Operation.UPDATE


def _needs_namespace(operation: Operation, resource: Resource, subresource: str) -> bool:
    if operation is Operation.DELETE:
        return resource.kind == "Namespace" and not resource.group
    if operation is Operation.UPDATE:
        return resource.namespaced and not subresource
    return resource.namespaced and operation is Operation.CREATE and resource.group != "authorization.k8s.io"
