"""The jobs of ``Jobs`` and ``Pool``. ``actors`` exports the public names. Modules in reading order:

- The queue: ``job`` (handles, rules and messages), ``queue`` (the actor ``Jobs``), ``active`` (one job), ``table``
  (all jobs by ID), ``backlog`` (which job begins next), ``store`` (the stored records).
- A running job: ``timing`` (its time limit), ``handler`` (observes a worker's jobs).
- Worker processes, where a job may block the event loop that would report on the job: ``channel`` (how the two
  processes communicate without that loop), ``monitor`` (the worker's side), ``ledger`` (the parent's side).
- The programs of a job in a worker process: ``ownership`` (records them), ``programs`` (one program), ``cleanup``
  (ends them), ``processes`` (finds their descendants).
"""
