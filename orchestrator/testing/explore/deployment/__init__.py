"""``--deployment``: the operator's command stands in for a container of the operator's Deployment.

The Deployment gets one simulated pod. The command gets what a kubelet would give to that pod's container, and the run's
loopback interface gets the pod's address, so Services lead to the command. In reading order:

- Before the search: ``adoption`` (chooses the container and adjusts the setup) with ``container`` (what the command
  takes from the container), ``webhooks`` and ``certificates`` (the work of cert-manager)
- In each run: ``pod`` (the environment and the volumes), ``view`` (plans the mounts), ``launcher`` (makes the mounts
  and becomes the command)
"""
