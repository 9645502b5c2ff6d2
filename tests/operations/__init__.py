"""Random sequences of the documented operations on three machines, with real daemons on the process runtime.

- ``plan``: draws a sequence from a seed
- ``machine``: a machine with its own network, processes and home directory
- ``operations``: performs each operation as the guides describe it
- ``workloads``: the pods and volumes that are created between the operations
- ``advice``: runs the commands that Podium has printed
- ``checks``: what must hold at the end
- ``simulation``: plays one seed
- ``etcd_sequences``: sequences with moves to etcd and recoveries there, on simulated nodes and without root
"""
