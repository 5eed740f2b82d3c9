# Pi-hole: blocks advertisements on the whole network
# BOARD: Board that keeps its data
# PORT: Port of its page = 8053
# PASSWORD: Password of its page
# TZ: Time zone = Europe/London
# Afterwards, name this board's address as the DNS server in your router.
version: "3.8"
services:
  pihole:
    image: pihole/pihole:latest
    environment:
      TZ: ${TZ}
      FTLCONF_webserver_api_password: ${PASSWORD}
      FTLCONF_dns_listeningMode: ALL
      # The board's clock is none of its business: it would warn that it can't set it.
      FTLCONF_ntp_sync_active: "false"
    ports:
      - "53:53/tcp"
      - "53:53/udp"
      - "${PORT}:80"
    volumes:
      - data:/etc/pihole
    # Before its first answer it fetches the lists of advertisers.
    healthcheck:
      start_period: 10m
    deploy:
      labels:
        bramble.page: "http://:${PORT}/admin/"
      placement:
        constraints: ["node.hostname == ${BOARD}"]
volumes:
  data:
