"""Enters the namespaces of the container, and becomes the command. Runs as a script in a bare interpreter."""

import json
import os
import signal
import sys

CLONE_NEWUTS = 0x4000000
CANNOT_RUN = 127


def launch_command(plan_file: str, *command: str) -> None:
    from orchestrator.kubelet.runtime.process.isolation.namespaces import enter_pod_namespaces
    from orchestrator.kubelet.runtime.process.isolation.rootfs import enter_new_root
    from orchestrator.kubelet.runtime.process.isolation.syscalls import call_kernel

    with open(plan_file, "rb") as file:
        plan = json.load(file)
    folder, hostname = os.getcwd(), plan["hostname"].encode()
    try:
        enter_pod_namespaces(plan["staging"], own_ipc=False)
        call_kernel("unshare", CLONE_NEWUTS)
        call_kernel("sethostname", hostname, len(hostname))
        enter_new_root(plan["staging"], plan["steps"], None)
        os.chdir(folder)
    except OSError as error:
        sys.exit(f"--deployment needs a mount namespace and Linux 5.12 for the container's files: {error}")
    for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores these, which the command would inherit.
        signal.signal(number, signal.SIG_DFL)
    try:
        os.execvpe(command[0], command, plan["environment"])
    except OSError as error:
        print(f"cannot run {command[0]}: {error.strerror}", file=sys.stderr)
        sys.exit(CANNOT_RUN)


if __name__ == "__main__":
    sys.path.insert(0, sys.argv[1])
    launch_command(*sys.argv[2:])
