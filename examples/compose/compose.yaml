# Podium under Docker Compose. `make image TAG=podium:local` builds the image.
services:
  podium:
    image: podium:local
    command: [up, --nodes, "1"]
    hostname: podium
    privileged: true
    cgroup: private
    restart: unless-stopped
    stop_grace_period: 90s
    ports:
      - 127.0.0.1:6443:6443 # the API
      - 127.0.0.1:8080:80 # Ingresses
      - 127.0.0.1:8443:443
      - 127.0.0.1:30080:30080 # the node port of examples/web.yaml
    volumes:
      - data:/var/lib/podium

volumes:
  data:
