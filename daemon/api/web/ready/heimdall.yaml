# Heimdall: a start page with links to all your pages
# BOARD: Board that keeps its data
# PORT: Port of its page = 8081
# TZ: Time zone = Europe/London
version: "3.8"
services:
  heimdall:
    image: lscr.io/linuxserver/heimdall:latest
    environment:
      TZ: ${TZ}
      # It asks the pages that it links to, which are on the LAN.
      ALLOW_INTERNAL_REQUESTS: "true"
    ports:
      - "${PORT}:80"
    volumes:
      - config:/config
    deploy:
      placement:
        constraints: ["node.hostname == ${BOARD}"]
volumes:
  config:
