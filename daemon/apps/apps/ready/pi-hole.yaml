services:
  pihole:
    image: pihole/pihole:latest
    environment:
      TZ: ${TZ}
      FTLCONF_webserver_api_password: ${PASSWORD}
      FTLCONF_dns_listeningMode: ALL
      # Otherwise Pi-hole tries to set the board's clock, and warns that it cannot.
      FTLCONF_ntp_sync_active: "false"
    ports:
      - "53:53/tcp"
      - "53:53/udp"
      # Published only if PORT has a value: a port would lead past a sign-in of the route.
      - "${PORT:-127.0.0.1:}:80"
    volumes:
      - data:/etc/pihole
    labels:
      # The LAN would have no DNS during the pause.
      bramble.backup.pause: "false"
    # The image has its own test. Pi-hole downloads its block lists before it answers.
    healthcheck:
      timeout: 20s
      retries: 5
      start_period: 10m
    deploy:
      labels:
        bramble.update: notify
        bramble.route: ${ADDRESS}:80
        bramble.page: "http://:${PORT:-80}/admin/"
        com.bramble.memory: 128M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
volumes:
  data:
