"""Authorization: decides whether a user may send a request.

By default the node authorizer decides first, then RBAC. For callers over HTTPS, an ``AuthorizationConfiguration`` can
replace that order with a chain of authorizers.

| in reading order | |
|---|---|
| ``authorizer`` | the entry point |
| ``rbac`` | an index of roles and bindings by subject |
| ``components`` | the further permissions of Podium's own controllers |
| ``write_checks`` | authorizes what only the content of a write shows |
| ``nodes/`` | the node authorizer and the admission plugin NodeRestriction |
| ``configuration``, ``modes`` | read the configuration file, or the older list of modes |
| ``chain`` | calls the configured authorizers in order, until one decides |
| ``webhook``, ``access_review`` | calls an external service, and caches its responses; the format of both |
"""
