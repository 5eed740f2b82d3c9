services:
  home-assistant:
    image: ghcr.io/home-assistant/home-assistant:stable
    environment:
      TZ: ${TZ}
    volumes:
      - config:/config
      # Bluetooth is the board's BlueZ.
      - /run/dbus:/run/dbus:ro
    cap_add: [NET_ADMIN, NET_RAW]
    devices: ["${STICK}"]
    # Device discovery uses multicast on the LAN. A service on the board's network can't have a route.
    network_mode: host
    # Home Assistant can be set to HTTPS, and to another port. netstat names only the programs of this container.
    healthcheck:
      test: |
        for address in 127.0.0.1:8123 $$(netstat -ltnp 2>/dev/null | awk '/python/ { print $$4 }'); do
          for scheme in http https; do curl -kso /dev/null --max-time 10 "$$scheme://$$address/" && exit 0; done
        done
        exit 1
      timeout: 20s
      retries: 5
      start_period: 20m
    stop_grace_period: 60s
    deploy:
      labels:
        bramble.update: notify
        bramble.page: "http://:8123/"
        com.bramble.memory: 512M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
volumes:
  config:
