"""The private implementation of the actor library. Applications import from ``actors`` instead.

Modules in reading order:

- Message delivery: ``runtime`` (the services that actors share), ``cell`` (the runtime state of one actor), ``worker``
  (the tasks that run handlers), ``current`` (the running actor), ``accepted`` (the
  message types of an actor), ``variables`` (the context variables of an actor), ``call`` (the header of an ask),
  ``asks`` (pending replies), ``task_asks`` (asks in the tasks of a handler), ``heap`` (keeps freed memory),
  ``tasks/`` (starts, parks and switches tasks).
- Life cycle: ``instances`` (creates them), ``lifecycle`` (starts and stops them), ``restart_manager`` (restarts them),
  ``keyed`` (an actor for each key), ``links``, ``owned`` (an actor's tasks), ``abandon`` (work that nobody waits for).
- The end of a system: ``signals`` (SIGTERM), ``drain`` (finishes work before a stop), ``shutdown``.
- Errors: ``slips`` (names common mistakes), ``interruptions`` (exceptions for the program), ``loops`` (keeps the
  library's own loops running).
- Lookup: ``names`` (registered names), ``ring`` (consistent hashing).
"""
