"""Controllers that keep a number of pods running.

| controller | modules |
|---|---|
| Deployment | ``deployment``; ``deployment_{plan,revisions,status}``, ``rollout`` (pure) |
| ReplicaSet, ReplicationController | ``replicaset``, ``replicationcontroller`` |
| StatefulSet | ``statefulset``; ``statefulset_{members,plan,pod,status}`` (pure) |
| DaemonSet | ``daemonset``; ``daemonset_{plan,pod}`` (pure) |
| HorizontalPodAutoscaler | ``autoscaler``; ``autoscaler_{metrics,sources,behavior,target}`` |
| PodDisruptionBudget | ``disruption`` |

Shared: ``template`` (pods from a pod template), ``victims`` (which pods a scale-down deletes), ``controller_revisions``
and ``revision_writer`` (the template history of StatefulSets and DaemonSets).
"""
