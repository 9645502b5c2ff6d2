"""The jobs of pools in worker processes, where a job may block the event loop that would report on the job.

Modules in reading order: ``channel`` (how the two processes communicate without that loop), ``monitor`` (the worker's
side), ``ledger`` (the parent's side), ``programs`` (ends the programs that a job has started).
"""
