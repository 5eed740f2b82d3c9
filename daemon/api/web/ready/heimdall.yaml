# Heimdall: a start page with links to all your web apps
# BOARD: Board that stores its data
# PORT: Web port = 8081
# TZ: Time zone = Europe/London
version: "3.8"
services:
  heimdall:
    image: lscr.io/linuxserver/heimdall:latest
    environment:
      TZ: ${TZ}
      # Heimdall queries the pages that it links to, which are on the LAN.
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
