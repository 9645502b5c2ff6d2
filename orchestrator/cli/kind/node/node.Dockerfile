# The node image for kind. These steps follow those of cli/container/Dockerfile.
# Debian 12 has no package with crictl.
RUN command -v crictl && exit; \
    architecture=$(dpkg --print-architecture); \
    case $architecture in \
        amd64) digest=a8ff2a3edb37a98daf3aba7c3b284fe0aa5bff24166d896ab9ef64c8913c9f51 ;; \
        arm64) digest=c31d252e203df5f4cf37f314bd3092eb79087e791631c1e607087c74b6d0423f ;; \
        *) echo "the node image needs amd64 or arm64"; exit 1 ;; \
    esac \
    && curl --fail --silent --show-error --location --retry 3 --output /tmp/crictl.tar.gz \
        "https://github.com/kubernetes-sigs/cri-tools/releases/download/v1.34.0/crictl-v1.34.0-linux-$architecture.tar.gz" \
    && echo "$digest /tmp/crictl.tar.gz" | sha256sum --check \
    && tar --extract --no-same-owner --file /tmp/crictl.tar.gz --directory /usr/local/bin crictl \
    && rm /tmp/crictl.tar.gz

# The plugins in /opt/cni/bin are copies, because the installers of other CNI plugins mount and overwrite them.
ARG KUBERNETES_VERSION
RUN rm -rf /etc/service /etc/machine-id \
    && cp --recursive /opt/podium/source/orchestrator/cli/kind/node/root/. / \
    && chmod 755 /usr/local/bin/* /etc/service/*/* \
    && mkdir -p /opt/cni/bin /etc/cni/net.d /etc/kubernetes/manifests /etc/kubernetes/pki \
    && for name in bridge host-local loopback portmap ptp; do cp /usr/lib/cni/$name /opt/cni/bin || exit; done \
    && touch /etc/cni/net.d/99-podium.disabled /etc/service/kubelet/down \
    && ln --symbolic podium /usr/local/bin/kubectl \
    && echo "$KUBERNETES_VERSION" > /kind/version

ENTRYPOINT ["tini", "--", "/usr/local/bin/entrypoint"]
