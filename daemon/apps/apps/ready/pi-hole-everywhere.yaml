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
      # A session is only valid at the Pi-hole that began it, so this port is not balanced, and has no route.
      - target: 80
        published: ${PORT}
        mode: host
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
      mode: global
      labels:
        bramble.update: notify
        bramble.page: "http://:${PORT}/admin/"
        com.bramble.memory: 128M
volumes:
  data:
