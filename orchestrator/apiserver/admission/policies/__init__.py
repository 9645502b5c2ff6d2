"""Admission policies: CEL expressions that change or refuse requests, evaluated while the write is in its queue.

``plugins`` puts the package together for the server. The path of a write:

1. ``configurations``: the policies and bindings whose rules cover the kind of request, worked out when one of them or a
   CustomResourceDefinition changes.
2. ``selection``: of these, the ones whose selectors select the write, each with its ``parameters``.
3. ``mutating`` and ``validating``: evaluate the expressions, and change or refuse the request.

``expressions`` has what they evaluate, ``merging`` applies an ``ApplyConfiguration``, and ``denials`` has the errors.

Source: ``staging/src/k8s.io/apiserver/pkg/admission/plugin/policy`` in kubernetes/kubernetes.
"""
