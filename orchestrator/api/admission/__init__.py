"""The CEL expressions of admission webhooks and admission policies. Pure.

Called by ``api.groups`` to validate expressions, and by ``apiserver`` to evaluate them. In reading order:

- ``environment``: the entry point, which imports the language only when it is needed
- ``expressions``: limits, result types and variables
- ``compiler``: compiles and evaluates expressions, with ``api.cel``
- ``type_checking``: type warnings for a ValidatingAdmissionPolicy
"""
