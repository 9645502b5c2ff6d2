"""A program that writes ConfigMaps and requests a Service until it is killed, and prints a line for each success.

Arguments: a kubeconfig, the URL of the Service, and the URLs of the API servers.
"""

import itertools
import sys
import time
import urllib.request

import msgspec

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.connection import ApiConnection
from orchestrator.client.kubeconfig import load_kubeconfig

TIMEOUT_SECONDS = 2.0
INTERVAL_SECONDS = 0.1


def main(kubeconfig, service_url, *servers):
    access = load_kubeconfig(kubeconfig)
    for number, server in enumerate(itertools.cycle(servers)):
        connection = ApiConnection(msgspec.structs.replace(access, server=server, others=()), TIMEOUT_SECONDS)
        try:
            body = {"metadata": {"name": f"write-{number}"}}
            connection.request("POST", "/api/v1/namespaces/default/configmaps", body=body)
            print(f"write-{number}", flush=True)
        except CommandError:
            print("write failed", flush=True)
        finally:
            connection.close()
        try:
            urllib.request.urlopen(service_url, timeout=TIMEOUT_SECONDS).close()
            print("request answered", flush=True)
        except OSError:
            print("request failed", flush=True)
        time.sleep(INTERVAL_SECONDS)


if __name__ == "__main__":
    main(*sys.argv[1:])
