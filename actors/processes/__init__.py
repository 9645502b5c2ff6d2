"""Worker processes, and the actors that are placed in them. Modules in reading order:

- The process: ``process`` (starts one; its program is ``actors.worker_main``), ``placement`` (runs actors there),
  ``parent_store`` (it uses the store of its parent), ``worker_logs`` (passes log records to the parent).
- Work that blocks its event loop: ``timing`` (time limits), ``channel`` (how the two processes communicate without that
  loop), ``ledger`` (what the parent knows), ``worker_probe`` (finds the actor that blocks), ``tree`` (kills programs).
"""
