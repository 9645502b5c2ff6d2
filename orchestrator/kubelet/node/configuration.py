"""Describes the settings of a node as a KubeletConfiguration, for ``/configz``. Pure."""

from collections.abc import Mapping

from orchestrator.apimachinery.encoded import Object
from orchestrator.kubelet.node.objects import HEARTBEAT_SECONDS, LEASE_SECONDS, STATUS_HEARTBEATS, NodeConfig
from orchestrator.kubelet.pods.backoff import format_go_duration
from orchestrator.kubelet.settings import NodeSettings, Threshold


def build_kubelet_configuration(config: NodeConfig) -> Object:
    """Only the fields that have an effect on the node. ``systemReserved`` includes ``kubeReserved``."""
    settings, images = config.settings, config.settings.images
    fields: Object = {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "port": config.kubelet_port,
        "clusterDomain": config.cluster_domain,
        "clusterDNS": list(config.cluster_dns),
        "podCIDR": config.pod_cidr,
        "providerID": config.provider_id,
        "registerNode": config.register,
        "registerWithTaints": list(config.taints or settings.taints),
        "nodeLeaseDurationSeconds": LEASE_SECONDS,
        "nodeStatusUpdateFrequency": format_go_duration(HEARTBEAT_SECONDS),
        "nodeStatusReportFrequency": format_go_duration(HEARTBEAT_SECONDS * STATUS_HEARTBEATS),
        "maxPods": settings.max_pods,
        "staticPodPath": settings.static_pod_path,
        "allowedUnsafeSysctls": list(settings.unsafe_sysctls),
        "crashLoopBackOff": {"maxContainerRestartPeriod": format_go_duration(settings.max_restart_seconds)},
        "containerLogMaxSize": str(settings.log_rotation.max_bytes),
        "containerLogMaxFiles": settings.log_rotation.max_files,
        "serializeImagePulls": False,
        "imageGCHighThresholdPercent": images.high_percent,
        "imageGCLowThresholdPercent": images.low_percent,
        "imageMinimumGCAge": format_go_duration(images.min_age_seconds),
        "imageMaximumGCAge": format_go_duration(images.max_age_seconds),
        "shutdownGracePeriodByPodPriority": [
            {"priority": priority, "shutdownGracePeriodSeconds": int(seconds)}
            for priority, seconds in settings.shutdown
        ],
        "enableSystemLogHandler": bool(settings.system_log_directory),
        "enableSystemLogQuery": settings.system_log_query,
        **_describe_resource_settings(settings),
    }
    return {name: value for name, value in fields.items() if value not in ("", [], {})}


def _describe_resource_settings(settings: NodeSettings) -> Object:
    soft = settings.eviction_soft
    reserved = (
        ("cpu", settings.reserved_cpu_millis, "m"),
        ("memory", settings.reserved_memory_bytes, ""),
        ("ephemeral-storage", settings.reserved_storage_bytes, ""),
    )
    return {
        "systemReserved": {resource: f"{amount}{unit}" for resource, amount, unit in reserved if amount},
        "evictionHard": _format_thresholds(settings.eviction_hard),
        "evictionSoft": _format_thresholds(soft.thresholds),
        "evictionSoftGracePeriod": {name: format_go_duration(seconds) for name, seconds in soft.grace_seconds.items()},
        "evictionMaxPodGracePeriod": soft.max_pod_grace_seconds,
        "evictionPressureTransitionPeriod": format_go_duration(settings.pressure_transition_seconds),
    }


def _format_thresholds(thresholds: Mapping[str, Threshold]) -> dict[str, str]:
    return {signal: str(limit.amount or f"{limit.percent:g}%") for signal, limit in thresholds.items()}
