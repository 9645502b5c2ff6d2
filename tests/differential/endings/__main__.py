"""Records how a pod ends on a Kubernetes cluster with one node, which has two CPUs and the image busybox:e2e.

The pod has the name of the effect. Once it runs, the command must cause the effect:

  delete, drain    kubectl delete --wait=false; an Eviction
  preempt          create a pod of higher priority that requests two CPUs
  oom-kill         kubectl exec oom-kill -- touch /tmp/grow
  evict            restart the kubelet with a threshold for memory.available above the free memory
  power-off        kill the kubelet, containerd and the containers, remove containerd's state, and start both again
  kill-node        kill them, and give the node the taint node.kubernetes.io/out-of-service once it is not ready
  shut-down-node   send logind's signal PrepareForShutdown to a kubelet with a shutdownGracePeriod
"""

import argparse
import asyncio
import json
import subprocess
from functools import partial
from pathlib import Path

from orchestrator.client.client import Client
from orchestrator.client.https import HttpTransport
from orchestrator.client.kubeconfig import load_kubeconfig
from tests.differential.endings.play import RECORDING, play_ending
from tests.differential.pods.scenario import Object


async def record_ending(kubeconfig: Path, effect: str, command: list[str]) -> Object:
    transport = HttpTransport(load_kubeconfig(kubeconfig))
    end_pod = partial(asyncio.to_thread, subprocess.check_call, command)
    try:
        return await play_ending(Client(transport), effect, end_pod)
    finally:
        await transport.close()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kubeconfig", type=Path)
    parser.add_argument("effect")
    parser.add_argument("command", nargs=argparse.REMAINDER)
    options = parser.parse_args()
    ending = asyncio.run(record_ending(options.kubeconfig, options.effect, options.command))
    endings = json.loads(RECORDING.read_text()) | {options.effect: ending}
    RECORDING.write_text(json.dumps(endings, indent=1, sort_keys=True) + "\n")


if __name__ == "__main__":
    main()
