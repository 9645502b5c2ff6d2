# The node image for kind. These steps follow those of cli/container/Dockerfile.
ARG STORAGE_PACKAGES
ARG IS_DEFAULT_BASE
RUN bash /opt/podium/source/orchestrator/cli/kind/node/programs.sh

# The plugins in /opt/cni/bin are copies, because the installers of other CNI plugins mount and overwrite them.
ARG KUBERNETES_VERSION
RUN rm -rf /etc/service /etc/machine-id \
    && cp --recursive /opt/podium/source/orchestrator/cli/kind/node/root/. / \
    && find /usr/local/bin /usr/local/sbin /etc/service -type f ! -perm 755 -exec chmod 755 {} + \
    && mkdir -p /opt/cni/bin /etc/cni/net.d /etc/kubernetes/manifests /etc/kubernetes/pki \
    && for name in bridge host-local loopback portmap ptp; do cp /usr/lib/cni/$name /opt/cni/bin || exit; done \
    && touch /etc/cni/net.d/99-podium.disabled /etc/service/kubelet/down \
    && ln --symbolic podium /usr/local/bin/kubectl \
    && /opt/podium/venv/bin/python -m orchestrator.cli.kind.node.preloaded_images \
    && echo "$KUBERNETES_VERSION" > /kind/version

# The script /usr/local/sbin/containerd must hide the program in /usr/local/bin, which Python's image searches first.
ENV PATH=/usr/local/sbin:$PATH
ENTRYPOINT ["tini", "--", "/usr/local/bin/entrypoint"]
