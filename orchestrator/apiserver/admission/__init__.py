"""Admission: what changes or refuses an object between its author and the store.

``plugins`` lists the built-in plugins in Kubernetes' order and says what a plugin is. To add one, write a function of a
``Write`` in a file of its own and give it a row in ``plugins.build_builtin_plugins``, its name in
``config.ADMISSION_ORDER``, and a test in ``tests/apiserver/admission``. A plugin of a program that embeds the server is
an argument of ``ApiServer``.

``policies`` evaluates the expressions of MutatingAdmissionPolicies and ValidatingAdmissionPolicies. ``webhooks`` calls
the programs that MutatingWebhookConfigurations and ValidatingWebhookConfigurations name. Both select requests by
``matching``.

``needs`` says which objects the plugins will look up. ``quota`` (with ``usage``) charges all writes of a turn at once.
"""
