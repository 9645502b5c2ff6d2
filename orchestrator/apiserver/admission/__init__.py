"""Admission: the plugins that change or reject an object before it is stored.

``plugins`` defines ``Plugin`` and lists the built-in plugins in Kubernetes' order; ``configuration`` reads their
settings. Each has a module of its own, such as ``limit_ranger``; PodSecurity has the package ``pod_security/``. To add
a plugin, write a function of a ``Write`` in a new module, and add a row to ``plugins.build_builtin_plugins``, its name
to ``ADMISSION_ORDER`` in ``apiserver.config``, and a test to ``tests/apiserver/admission``. A program that embeds the
server passes its plugins to ``ApiServer``.

``optional/`` has the plugins that are off by default.

``policies/`` evaluates the expressions of MutatingAdmissionPolicies and ValidatingAdmissionPolicies. ``webhooks/``
calls the servers that MutatingWebhookConfigurations and ValidatingWebhookConfigurations name. Both select requests with
``matching/``. ``static_manifests`` loads webhooks and policies from files.

``prefetch`` finds the objects that the plugins will look up. ``quota`` commits each write together with
its charge.
"""
