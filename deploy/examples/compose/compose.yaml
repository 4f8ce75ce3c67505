# Runs one proxy with Docker Compose. Add the files listed in config/bindproxy.yaml (see docs/install.md), then run:
#
#   docker compose up --detach
name: bindproxy
services:
  bindproxy:
    image: localhost/bindproxy:dev
    pull_policy: never
    command: [run, --config, /etc/bindproxy/bindproxy.yaml]
    ports: ["636:3636"]
    volumes:
    # Mount the whole folder, so that the proxy also detects files that are replaced.
    - ./config:/etc/bindproxy:ro
    - state:/var/lib/bindproxy
    - logs:/var/log/bindproxy
    # Keeps the known-good passwords across restarts. The proxy creates a private folder in it.
    - /dev/shm:/dev/shm
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    restart: unless-stopped
    # Must be greater than drain.timeoutSeconds.
    stop_grace_period: 30s
    # Must be more than twice limits.maxConnections.
    ulimits: {nofile: 65536}
volumes:
  state:
  logs:
