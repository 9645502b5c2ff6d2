"""The chain of authorizers that an ``AuthorizationConfiguration`` describes, for callers over HTTPS.

Without such a configuration ``authorizer`` asks the node authorizer and RBAC, and nothing here is imported.

| | |
|---|---|
| ``configuration`` | reads the file |
| ``webhook`` | asks a service outside, and caches its responses |
| ``chain`` | asks one authorizer after the other, until one decides |
"""
