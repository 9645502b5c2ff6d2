"""The private implementation of the actor library. Applications import from ``actors`` instead.

Modules in reading order:

- Message delivery: ``runtime`` (the services that actors share), ``cell`` (the runtime state of one actor), ``worker``
  (runs handlers), ``current`` (the running actor), ``accepted`` (the message types of an actor), ``asks`` (pending
  replies), ``task_asks`` (asks in the tasks of a handler), ``marked`` (asks with an ID), ``stream`` (sends with
  backpressure), ``portal`` and ``system_portal`` (calls from other threads), ``heap`` (keeps freed memory).
- Where features attach: ``interceptors`` (to an instance), ``extensions`` (to a system).
- Life cycle: ``lifecycle`` (starts and stops instances), ``hook_task`` (runs their hooks), ``restart_manager``
  (restarts them), ``keyed`` (an actor for each key), ``links``, ``owned`` (an actor's tasks), ``scheduling`` (creates
  them), ``abandon`` (work that nobody waits for).
- The end of a system: ``signals`` (SIGTERM), ``drain`` (finishes work before a stop), ``shutdown``.
- Errors: ``slips`` (names common mistakes), ``interruptions`` (exceptions for the program), ``loops`` (keeps the
  library's own loops running).
- Lookup: ``names`` (registered names), ``groups``, ``ring`` (consistent hashing), ``factories`` (import names).
"""
