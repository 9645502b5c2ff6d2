"""The document at ``/configz`` has the settings that the node was given."""

from orchestrator.cluster.kubelet_settings import SETTING_PARSERS, read_node_settings
from orchestrator.kubelet.node.configuration import build_kubelet_configuration
from orchestrator.kubelet.node.objects import NodeConfig

SECTION = {
    "registerWithTaints": [{"key": "gpu", "effect": "NoSchedule"}],
    "maxPods": 7,
    "systemReserved": {"cpu": "250m", "memory": "1Gi"},
    "evictionHard": {"nodefs.available": "7.5%"},
    "evictionSoft": {"memory.available": "300Mi"},
    "evictionSoftGracePeriod": {"memory.available": "90s"},
    "evictionMaxPodGracePeriod": 9,
    "evictionPressureTransitionPeriod": "1m",
    "allowedUnsafeSysctls": ["net.core.*"],
    "crashLoopBackOff": {"maxContainerRestartPeriod": "20s"},
    "staticPodPath": "/etc/pods",
    "enableSystemLogHandler": True,
    "enableSystemLogQuery": True,
    "imageGCHighThresholdPercent": 70,
    "imageGCLowThresholdPercent": 60,
    "imageMinimumGCAge": "5m",
    "imageMaximumGCAge": "2h",
    "shutdownGracePeriod": "30s",
    "shutdownGracePeriodCriticalPods": "10s",
}


def test_the_document_reads_back_as_the_same_settings():
    settings = read_node_settings(SECTION)
    document = build_kubelet_configuration(NodeConfig("node-1", settings=settings, cluster_dns=("10.96.0.10",)))
    assert read_node_settings({name: value for name, value in document.items() if name in SETTING_PARSERS}) == settings
    assert (document["clusterDNS"], document["evictionPressureTransitionPeriod"]) == (["10.96.0.10"], "1m0s")
