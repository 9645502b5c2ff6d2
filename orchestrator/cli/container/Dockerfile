# The image of Podium: the daemon, and a Docker engine for its pods. `make image` and `podium up` assemble the context.
ARG BASE_IMAGE=debian:bookworm-slim
FROM ${BASE_IMAGE}

RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends \
        ca-certificates curl docker.io iproute2 iptables mount nftables python3 python3-venv tini \
    && rm -rf /var/lib/apt/lists/*

COPY requirements.lock /opt/podium/
RUN python3 -m venv /opt/podium/venv \
    && /opt/podium/venv/bin/pip install --no-cache-dir --no-deps --requirement /opt/podium/requirements.lock

# The variable "container" tells the engine not to load AppArmor profiles into the machine's kernel.
ENV PODIUM_DATA_DIR=/var/lib/podium/cluster container=docker
VOLUME /var/lib/podium
HEALTHCHECK --interval=10s --start-period=2m CMD test -e "$PODIUM_DATA_DIR/daemon.json"
ENTRYPOINT ["tini", "--", "bash", "/opt/podium/source/orchestrator/cli/container/entrypoint.sh"]
CMD ["up"]

COPY source /opt/podium/source
RUN cd /opt/podium \
    && echo /opt/podium/source > "$(echo venv/lib/python3*/site-packages)/podium.pth" \
    && printf '#!/bin/sh\nexec /opt/podium/venv/bin/python -P -m orchestrator.cli.main "$@"\n' > /usr/local/bin/podium \
    && chmod 755 /usr/local/bin/podium \
    && venv/bin/python -m compileall -q source
