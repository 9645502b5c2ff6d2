"""The driver of all seeded simulations: ``python -m tests.simulations --help``.

- ``catalog``: the simulations, and what their modules define
- ``workers``: runs seeds in worker processes
- ``driver``: runs one simulation, stores its progress, and prints the verdict
"""
