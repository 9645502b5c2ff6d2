"""Runs generated pods on a real kubelet and on Podium's runtimes, and compares what has settled after every step.

In reading order:

- ``scenario`` (a pod and its steps, and their recording), ``generator`` (the scenario of a seed)
- ``program.sh`` (the program of every container), ``real_node`` and ``simulated_node`` (where it runs)
- ``observation`` (what is compared), ``play`` (records and replays) and ``known.txt`` (the intended differences)
- ``__main__`` and ``test_recordings``
"""
