# The image of the daemon, with a Docker engine for its pods. These steps follow those of Dockerfile.
VOLUME /var/lib/podium
HEALTHCHECK --interval=10s --start-period=2m CMD test -e "$PODIUM_DATA_DIR/daemon.json"
ENTRYPOINT ["tini", "--", "bash", "/opt/podium/source/orchestrator/cli/container/entrypoint.sh"]
CMD ["up"]
