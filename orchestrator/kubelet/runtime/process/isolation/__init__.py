"""Confines the pods of the process runtime with namespaces or, where these are not permitted, with Landlock.

The daemon decides what a container sees, and the pod's shim carries the decision out. In reading order:

- In the daemon: ``kernel_support`` (what this machine offers), ``policy`` (the confinement of one pod),
  ``view`` (the files that a container sees), ``mount_paths`` (volumes at their ``mountPath``), ``program_files``
  (the files that a program needs)
- In the shim: ``namespaces`` (of pods and containers), ``rootfs`` (mounts a view), ``landlock``, ``syscalls``
- In both: ``beneath`` (opens paths that a pod can change)
"""
