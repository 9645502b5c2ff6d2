"""Validation of dynamic resource allocation: the devices of drivers, and the claims that ask for them.

Reading order: ``names`` (those of drivers, pools and attributes), ``selectors`` (expressions that choose devices),
``taints``, ``claims`` (ResourceClaim, ResourceClaimTemplate, DeviceClass), ``slices`` (ResourceSlice), ``capacity``
(of shared devices), ``allocation`` (what the components share about claims), ``status`` (of a claim),
``device_status`` (its reports of drivers). The rules of the kinds are in ``api/groups/resource.py``.
Source: ``pkg/apis/resource/validation`` in kubernetes/kubernetes.
"""
