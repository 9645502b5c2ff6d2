"""Pods that cannot be bound at once. These modules are imported with the first such pod.

- ``state_changes``: the events that follow from the changes of the snapshot
- ``equivalence``, ``event_topics``: which unschedulable pods wait for the same thing, and how an event finds them
- ``preemption``, ``victims``: which pods to evict for a pod that fits nowhere
- ``nominations``, ``waiting_pods``: pods that wait for their victims, and pods that wait for volumes or devices
- ``reports``: the writes for unschedulable pods and their victims
"""
