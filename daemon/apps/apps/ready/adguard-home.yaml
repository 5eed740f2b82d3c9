services:
  adguard:
    image: adguard/adguardhome:latest
    # With --web-addr, the page keeps its port after the setup.
    command: [--no-check-update, --web-addr, "0.0.0.0:80", -c, /opt/adguardhome/conf/AdGuardHome.yaml, -w, /opt/adguardhome/work]
    ports:
      - "53:53/tcp"
      - "53:53/udp"
    volumes:
      - config:/opt/adguardhome/conf
      - work:/opt/adguardhome/work
    labels:
      # The LAN would have no DNS during the pause.
      bramble.backup.pause: "false"
    # The page's port, as DNS answers only after the setup.
    healthcheck:
      test: [CMD, nc, -z, 127.0.0.1, "80"]
      timeout: 20s
      retries: 5
      start_period: 5m
    deploy:
      labels:
        bramble.update: notify
        bramble.route: ${ADDRESS}:80
        com.bramble.memory: 128M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
volumes:
  config:
  work:
