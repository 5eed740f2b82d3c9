# Pi-hole: blocks advertisements on the whole network
# BOARD: Board that stores its data
# PORT: Web port = 8053
# PASSWORD: Password of the admin page
# TZ: Time zone = Europe/London
# Afterwards, set the cluster's floating address (bramble address), or else this board's address, as the DNS server in your router.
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
      - "${PORT}:80"
    volumes:
      - data:/etc/pihole
    # Pi-hole downloads its block lists before it starts answering.
    healthcheck:
      start_period: 10m
    deploy:
      labels:
        bramble.page: "http://:${PORT}/admin/"
      placement:
        constraints: ["node.hostname == ${BOARD}"]
volumes:
  data:
