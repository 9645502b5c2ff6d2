"""Makes one run, in a process of its own.

From the top down:

- ``run`` decides the outcome. It is the only module that turns exceptions into verdicts.
- ``disruptions`` and ``variations`` have the script of each kind of plan.
- ``player`` plays and judges single steps.
- ``supervisor`` watches the processes, and ``silence`` tells when a step has ended, with a skipping ``clock``.
- ``observation`` records the changes of the store, and the requests that ``server`` reports.
"""
