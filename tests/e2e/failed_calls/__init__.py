"""The sweeps of ``test_failed_calls.py``: a story runs once for each of its calls, and that call fails.

``python -m tests.e2e.failed_calls STORY [PATTERN]`` runs the faults whose names match, as root.

- ``faults``: the names of calls, and the ways in which a call fails
- ``engine_calls``, ``pod_life``: the requests to Docker and containerd, and the stories ``docker`` and ``cri``
- ``router_life``: the story ``router``, of the network container
- ``kernel_calls``, ``kernel_rules``: the calls to the kernel, and the stories ``services``, ``iptables`` and ``nft``
"""
