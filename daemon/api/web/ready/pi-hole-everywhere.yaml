# Pi-hole on every board: keeps answering when a board fails
# PORT: Web port = 8054
# PASSWORD: Password of the admin pages
# TZ: Time zone = Europe/London
# Afterwards, set the cluster's floating address as the DNS server in your router (bramble address shows or sets it).
# Each board has its own admin page, lists and statistics: copy changes to the other boards with Settings, Teleporter.
version: "3.8"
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
      # A session is only valid at the Pi-hole that began it, so this port is not balanced.
      - target: 80
        published: ${PORT}
        mode: host
    volumes:
      - data:/etc/pihole
    # Pi-hole downloads its block lists before it starts answering.
    healthcheck:
      start_period: 10m
    deploy:
      mode: global
      labels:
        bramble.page: "http://:${PORT}/admin/"
volumes:
  data:
