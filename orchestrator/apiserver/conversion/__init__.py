"""Conversion webhooks: programs outside of this process that convert custom objects between the versions of their kind.

Definitions without such a webhook never come here: ``versions`` converts their objects. In reading order:

- ``review``: the ConversionReview and the checks of its response
- ``converter``: converts objects, many in one review, and caches the results
- ``reading``: the store as the handlers of reads and watches see it, with every object in the requested version
- ``views``: the versions in which admission looks at an object

Writes are converted by two stages of ``writes.stages``. The HTTPS client is that of ``admission.webhooks``. Source:
``staging/src/k8s.io/apiextensions-apiserver/pkg/apiserver/conversion`` in kubernetes/kubernetes.
"""
