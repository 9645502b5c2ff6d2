# The part that Podium's images share. image.py assembles the context, and appends the steps of one image.
ARG BASE_IMAGE=python:3.14-slim-bookworm
FROM ${BASE_IMAGE}

RUN python3 -c 'import ensurepip, sys; sys.exit(sys.version_info < (3, 14))' 2>/dev/null \
    || { echo "The base image needs Python 3.14 or newer as python3, with venv. Derive it from python:3.14-slim-bookworm."; exit 1; }

ARG PACKAGES
RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends ${PACKAGES} \
    && rm -rf /var/lib/apt/lists/*

COPY requirements.lock /opt/podium/
RUN python3 -m venv /opt/podium/venv \
    && /opt/podium/venv/bin/pip install --no-cache-dir --no-deps --requirement /opt/podium/requirements.lock

# The variable "container" tells the engine not to load AppArmor profiles into the machine's kernel.
ENV PODIUM_DATA_DIR=/var/lib/podium/cluster container=docker

COPY source /opt/podium/source
RUN cd /opt/podium \
    && echo /opt/podium/source > "$(echo venv/lib/python3*/site-packages)/podium.pth" \
    && printf '#!/bin/sh\nexec /opt/podium/venv/bin/python -P -m orchestrator.cli.main "$@"\n' > /usr/local/bin/podium \
    && chmod 755 /usr/local/bin/podium \
    && venv/bin/python -m compileall -q source
