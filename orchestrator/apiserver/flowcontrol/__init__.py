"""Limits on concurrent requests.

Callers over HTTPS pass API Priority and Fairness, as FlowSchemas and PriorityLevelConfigurations define it. Components
in the cluster's own processes have simpler limits.

| in reading order | |
|---|---|
| ``gate`` | the entry point for HTTPS requests |
| ``reservations`` | authorizes a write, and holds its seat, while the HTTP server reads the body |
| ``schemas`` | which FlowSchema a request belongs to, and to which flow |
| ``levels`` | the seats and queues of the priority levels |
| ``control`` | keeps schemas and levels current, and applies them to requests |
| ``fairness`` | the limits for components, in total and per user |
"""
