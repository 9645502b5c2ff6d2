"""The jobs of ``Jobs`` and ``Pool``. ``actors`` exports the public names. Modules in reading order:

- The queue: ``job`` (handles, rules and messages), ``queue`` (the actor ``Jobs``), ``active`` (one job), ``table``
  (all jobs by ID), ``backlog`` (which job begins next), ``store`` (the stored records).
- A running job: ``pool`` (workers behind one address), ``handler`` (observes a worker's jobs), ``monitor`` (does so in
  a worker process, and reports to ``processes.ledger``).
- The programs of a job in a worker process: ``ownership`` (records them), ``programs`` (one program), ``cleanup``
  (ends them).
"""
