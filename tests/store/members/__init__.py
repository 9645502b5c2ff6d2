"""Runs three real store processes with one real fault in each run: ``make simulate-members``.

Each member is a process ``podium store serve`` with its log in SQLite. The members use TLS connections through TCP
proxies, and clients use the members' gateways. ``process`` (a member), ``volume`` (its disk, for faults of disks),
``link`` (the proxy between two members), ``member_group`` (all three members), ``gateway_client`` (a connection to a
gateway), ``clients`` and ``watchers`` (they record what they saw), ``faults``, ``final_history`` (reads the final
history from each member and checks the records), ``scenario`` (one run), ``simulation`` (the entry point). The checks
are in ``tests.store.checks``.
"""
