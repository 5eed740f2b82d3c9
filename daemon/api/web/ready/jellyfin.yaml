# Jellyfin: films and music for every screen
# BOARD: Board that stores its data
# PORT: Web port = 8096
# Jellyfin plays the files shared by Samba on the same board: choose /media when it asks for a folder.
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
    # The first start creates a database, which is slow on an SD card.
    healthcheck:
      start_period: 10m
    deploy:
      placement:
        constraints: ["node.hostname == ${BOARD}"]
volumes:
  config:
  cache:
  # The volume of samba.yaml.
  media:
    external: true
    name: samba_files
