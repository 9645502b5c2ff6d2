"""Admission webhooks: programs outside of this process that change or refuse requests.

``plugins`` puts the package together for the server. The path of a write:

1. ``configurations``: the webhooks whose rules cover the kind of request, worked out when a configuration changes.
2. ``selection``: of these, the ones whose selectors and match conditions select the write. Without any, the write stays
   in its queue.
3. ``mutating`` and ``validating``: in which order webhooks are called, and what their responses change.
4. ``calling``: one call. ``review`` makes the AdmissionReview and reads the response, ``client`` sends it, to one of
   the ``endpoints`` if the webhook is a Service. ``denials`` has the errors.

What webhooks and policies have in common is in ``admission.matching``.

Source: ``staging/src/k8s.io/apiserver/pkg/admission/plugin/webhook`` in kubernetes/kubernetes.
"""
