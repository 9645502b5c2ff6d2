"""Container runtimes behind one interface, which only the kubelet uses.

In reading order: ``runtime`` (the interface), ``errors``, and the implementations, all of which pass
``tests/kubelet/runtime_conformance.py``:

- ``simulated`` (no real programs) with ``simulated_world``, ``behaviour``, ``stage``, ``simulated_log``,
  ``simulated_commands``, ``simulated_responses`` and ``simulated_usage``; ``notices`` records what it has invented,
  and ``slow`` adds latency
- ``process/`` (processes of this machine) with ``images/`` (built-in programs)
- ``docker/`` (a Docker engine), ``cri/`` (containerd and CRI-O)

Shared by the implementations: ``deadlines``, ``exec``, ``image_name``, ``image_user``, ``oom_group``, ``oom_log``,
``pod_cgroup``, ``image_disk``, ``leftovers``, ``pulling``, ``relist``, ``termination_message``.
``pausing`` serves backups.
"""
