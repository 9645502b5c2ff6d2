"""What admission webhooks and admission policies have in common: which requests they select, and what they see of them.

| module | contents |
|---|---|
| ``rules`` | rules by operation and resource |
| ``index`` | the webhooks or policies that cover each kind of request, indexed by their selectors |
| ``constraints`` | the ``MatchResources`` of policies and their bindings |
| ``selectors`` | selectors of namespaces and of objects |
| ``conditions`` | match conditions |
| ``request`` | the description of a request: an ``AdmissionRequest`` without its objects |
| ``views`` | the objects of a request in the version that a rule names; objects after a patch |
| ``access`` | evaluates the access checks of CEL expressions |
| ``reinvocation`` | which webhooks and policies have to run a second time |
"""
