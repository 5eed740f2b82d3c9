services:
  tailscale:
    image: tailscale/tailscale:stable
    environment:
      TS_AUTHKEY: ${TOKEN}
      # The key expires. The state in the volume keeps the machine signed in.
      TS_AUTH_ONCE: "true"
      TS_STATE_DIR: /var/lib/tailscale
      TS_HOSTNAME: bramble
      # As a subnet router in user space, it needs no privileges.
      TS_USERSPACE: "true"
      TS_ROUTES: ${FLOATING_ADDRESS}/32
      TS_ENABLE_HEALTH_CHECK: "true"
      TS_LOCAL_ADDR_PORT: 127.0.0.1:9002
    volumes:
      - state:/var/lib/tailscale
    labels:
      # The devices would lose their connections during the pause.
      bramble.backup.pause: "false"
      # It is healthy only while it reaches Tailscale's servers.
      bramble.backup.rehearse: "false"
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:9002/healthz"]
      timeout: 20s
      retries: 5
      start_period: 2m
    deploy:
      labels:
        bramble.update: notify
        com.bramble.memory: 64M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
volumes:
  state:
