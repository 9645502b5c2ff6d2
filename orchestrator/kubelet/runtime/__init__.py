"""Container runtimes behind one interface, which only the kubelet uses.

In reading order: ``runtime`` (the interface), ``errors``, ``exec``, and the implementations: ``simulated`` with
``behaviour``, ``stage`` and ``simulated_responses`` (no real programs), ``process/`` (processes of this machine),
``docker/`` (a Docker engine), ``cri/`` (containerd and CRI-O). All of them pass
``tests/kubelet/runtime_conformance.py``. ``slow`` adds latency to the simulated runtime.
"""
