"""The process runtime: containers as supervised processes of this machine, without a container engine.

In reading order: ``images`` (maps image names to programs), ``runtime`` (the interface), ``support`` and
``capabilities`` (the fields of a pod that it serves), ``pod_files`` (files of a pod), ``shim_client`` (the connection
to a pod's shim) with ``exit_check``,
``shim``, ``shim_process``, ``shim_tree``, ``shim_log`` and ``shim_modules`` (the parent process of a
pod's containers), ``shim_memory`` and ``memory_cgroup`` (memory limits),
``session`` (exec and attach), ``logs``, ``proc_stats`` (resource usage), ``network``, ``addresses``, ``bridge`` and
``firewall`` (the network of pods), ``namespace_sockets``, ``machine_servers``, ``host_ports``, ``relay``,
``specification`` and ``container_files`` (the process
and the directory of a container), ``isolation/`` (what a pod may see), and ``interception/`` (system calls that the
shim answers).
"""
