# Jellyfin: films and music for every screen
# BOARD: Board that keeps its data
# PORT: Port of its page = 8096
# It plays the files of Samba on the same board: choose the folder /media when it asks for one.
version: "3.8"
services:
  jellyfin:
    image: jellyfin/jellyfin:latest
    ports:
      - "${PORT}:8096"
    volumes:
      - config:/config
      - cache:/cache
      - media:/media:ro
    # The first start makes a database, which takes a while on a card.
    healthcheck:
      start_period: 10m
    deploy:
      placement:
        constraints: ["node.hostname == ${BOARD}"]
volumes:
  config:
  cache:
  # That of samba.yaml.
  media:
    external: true
    name: samba_files
