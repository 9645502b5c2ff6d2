"""The settings that only tune Kubernetes' own programs. They get a note, and every other unknown setting is refused.

A setting belongs here only if no value of it restricts access or changes the objects that a client sees.
"""

from fnmatch import fnmatchcase

from orchestrator.cli.kind.plan import ClusterPlan

PATTERNS_BY_REASON = {
    "Podium has one log, which `podium logs --daemon` prints": "v vmodule logging logging-format log-flush-frequency",
    "Podium's API server serves the metrics of all components": "bind-address metricsBindAddress",
    "Podium has a store of its own": """
        unsafe-no-fsync dataDir quota-backend-bytes snapshot-count heartbeat-interval election-timeout backend-batch-*
        watch-cache watch-cache-sizes default-watch-cache-size listen-metrics-urls
    """,
    "the container engine manages the cgroups": "cgroupDriver cgroup-driver cgroupRoot failCgroupV1",
    "Podium's nodes run on machines with swap": "failSwapOn fail-swap-on",
    "Podium's components do not limit their own requests": """
        kube-api-qps kube-api-burst kubeAPIQPS kubeAPIBurst clientConnection.qps clientConnection.burst
        registry-qps registry-burst registryPullQPS registryBurst event-qps event-burst eventRecordQPS eventBurst
    """,
    "Podium chooses the number of its workers": """
        concurrent-*-syncs concurrent_rc_syncs delete-collection-workers
        serialize-image-pulls serializeImagePulls maxParallelImagePulls
    """,
    "Podium's components act on changes, and choose their own intervals": """
        min-resync-period namespace-sync-period resource-quota-sync-period pvclaimbinder-sync-period
        sync-frequency syncFrequency housekeeping-interval minSyncPeriod syncPeriod
    """,
    "the cluster has one scheduler and one controller manager": "leader-elect leader-elect-*",
    "Podium's API server finds the endpoints of Services itself": "enable-aggregator-routing",
    "Podium's own proxy forwards the traffic of Services": "KubeProxyConfiguration.mode ipvs.strictARP",
    "Podium leaves connection tracking to the machine": "conntrack",
    "kubeadm does not run": "ignorePreflightErrors timeoutForControlPlane timeouts imageRepository",
}
"""The patterns match the end of a setting's path."""
GRADUATED_GATES = """
    AnonymousAuthConfigurableEndpoints AnyVolumeDataSource APIServerTracing AuthorizeNodeWithSelectors
    AuthorizeWithSelectors BtreeWatchCache ComponentSLIs ConsistentListFromCache CronJobsScheduledAnnotation
    CSIMigrationPortworx HonorPVReclaimPolicy JobBackoffLimitPerIndex JobPodReplacementPolicy JobSuccessPolicy
    LoadBalancerIPMode LogarithmicScaleDown MemoryManager OrderedNamespaceDeletion PodIndexLabel PodLifecycleSleepAction
    PodLifecycleSleepActionAllowZero ProbeHostPodSecurityStandards RelaxedDNSSearchValidation
    ResilientWatchCacheInitialization RetryGenerateName SchedulerQueueingHints ServiceTrafficDistribution
    SidecarContainers SizeMemoryBackedVolumes StatefulSetAutoDeletePVC StreamingCollectionEncodingToJSON
    StreamingCollectionEncodingToProtobuf StrictCostEnforcementForVAP StrictCostEnforcementForWebhooks
    StructuredAuthenticationConfiguration StructuredAuthorizationConfiguration TopologyAwareHints
"""
"""The gates that Kubernetes 1.34 locks to true, and that 1.37 has removed and so refuses even when it emulates 1.34."""


def explain_tuning(path: str) -> str:
    """Why a setting such as ``scheduler.extraArgs.v`` has no effect; "" if the setting is more than tuning."""
    for reason, patterns in PATTERNS_BY_REASON.items():
        if any(fnmatchcase(f".{path}", f"*.{pattern}") for pattern in patterns.split()):
            return reason
    return ""


def add_feature_gates(plan: ClusterPlan, text: str) -> None:
    """Add switches such as ``A=true,B=false`` to the gates, which all components of Podium share."""
    for switch in filter(None, map(str.strip, text.split(","))):
        name, _, value = switch.partition("=")
        if name in GRADUATED_GATES.split() and value.lower() == "true":
            plan.note(f"feature gate {name}", "no effect, because the gate is always on")
        else:
            plan.extend_flag("feature-gates", switch)
