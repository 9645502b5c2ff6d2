# Installs the programs that the base image lacks. containerd and runc have the versions of kind 0.33, and CoreDNS has
# that of kubeadm 1.37. Another base than the default may have no network, so there only crictl is required.
set -u
architecture=$(dpkg --print-architecture)
declare -A digests=(
    [crictl-amd64]=a8ff2a3edb37a98daf3aba7c3b284fe0aa5bff24166d896ab9ef64c8913c9f51
    [crictl-arm64]=c31d252e203df5f4cf37f314bd3092eb79087e791631c1e607087c74b6d0423f
    [containerd-amd64]=1d0eccd52471ab75e8d4645b538f73dc635f905cd2be776366eb1036a0089595
    [containerd-arm64]=ad21f456a69bca9c183a8bde892a7576d5d09ae88b3e376a47bde4a886037ab3
    [runc-amd64]=f6ae8efc0fa40079e1475e97cbe9d1bd3f106a28d6af78a11d9f1bd565515e60
    [runc-arm64]=633301e2e32f8a5ad54031aab4901eb00308bec677dd15faa2751e8f9dab5ca4
    [coredns-amd64]=4402578c8f7b95dac1d8258bfd13e7a9d30f70d7a53f396b02a6d6ca78d56152
    [coredns-arm64]=a99987b82977a791e232fcb828133cb645130481cc36af6e06fbf938326d2c3e
)

download() { # NAME REPOSITORY ASSET
    local digest=${digests[$1-$architecture]:-}
    [ -n "$digest" ] || { echo "$1 can be downloaded only for amd64 and arm64" && return 1; }
    curl --fail --silent --show-error --location --retry 3 --connect-timeout 15 --output "$1" \
        "https://github.com/$2/releases/download/$3" && echo "$digest $1" | sha256sum --check
}

unpack() {
    tar --extract --no-same-owner --directory /usr/local/bin --file "$@"
}

has_version() { # PROGRAM LOWEST_VERSION
    dpkg --compare-versions "$("$1" --version | grep -Eo '[0-9]+(\.[0-9]+)+' | head -1)" ge "$2"
}

go_without() {
    [ -z "${IS_DEFAULT_BASE:-}" ] || exit 1
    echo "the base image could not supply $1" >>/kind/notes
}

mkdir -p /kind /tmp/downloads && touch /kind/notes && cd /tmp/downloads || exit
if ! command -v crictl; then
    download crictl kubernetes-sigs/cri-tools "v1.34.0/crictl-v1.34.0-linux-$architecture.tar.gz" &&
        unpack crictl crictl || exit
fi
if ! has_version containerd 2; then
    download containerd containerd/containerd "v2.3.4/containerd-static-2.3.4-linux-$architecture.tar.gz" &&
        unpack containerd --strip-components 1 --exclude '*-stress' ||
        go_without "containerd 2, which CDI devices, user namespaces and recursive read-only mounts need"
fi
if ! has_version runc 1.2; then
    download runc opencontainers/runc "v1.4.3/runc.$architecture" && install runc /usr/local/bin ||
        go_without "runc 1.2 or later, which user namespaces need"
fi
if ! command -v coredns; then
    download coredns coredns/coredns "v1.14.6/coredns_1.14.6_linux_$architecture.tgz" && unpack coredns ||
        go_without "CoreDNS, so Podium's built-in DNS answers, which has neither a Corefile nor metrics"
fi
apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends $STORAGE_PACKAGES ||
    go_without "the packages for storage drivers: $STORAGE_PACKAGES"
rm -rf /tmp/downloads /var/lib/apt/lists/*
