# Vaultwarden: a password server for the Bitwarden apps
# BOARD: Board that stores your passwords
# NAME: Name in the browser, before .local = vault
# Vaultwarden needs HTTPS: install the cluster's authority on each phone and computer first, from Addresses on this page.
version: "3.8"
services:
  vaultwarden:
    image: vaultwarden/server:latest
    environment:
      # Security keys and attachments work only at this address.
      DOMAIN: https://${NAME}.local
    volumes:
      - data:/data
    # Its route answers after the first health check, which would wait a minute.
    healthcheck:
      start_period: 5m
    deploy:
      labels:
        bramble.route: ${NAME}.local
      placement:
        constraints: ["node.hostname == ${BOARD}"]
volumes:
  data:
