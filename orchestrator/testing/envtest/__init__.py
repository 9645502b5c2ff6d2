"""Stand-ins for the programs that envtest, the test environment of controller-runtime, starts for each test suite.

``podium test`` puts the directory of ``assets`` in ``KUBEBUILDER_ASSETS``. Its scripts run ``relay``, a small process
that passes its arguments on (``request``) and waits. The servers run in children of ``fork_server``, a process that has
everything imported: ``etcd`` keeps the state of one test environment, and ``apiserver`` is the API server on it, which
``flags`` configures. ``defaults`` has the settings that ``podium test`` gives to all servers.
"""
