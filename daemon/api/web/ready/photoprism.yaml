# PhotoPrism: a photo library
# BOARD: Board that stores your photos; it should have 4 GB of memory
# PORT: Web port = 2342
# PASSWORD: Password of the user admin, 8 characters or more
version: "3.8"
services:
  photoprism:
    image: photoprism/photoprism:latest
    environment:
      PHOTOPRISM_ADMIN_USER: admin
      PHOTOPRISM_ADMIN_PASSWORD: ${PASSWORD}
      PHOTOPRISM_SITE_URL: http://${BOARD}.local:${PORT}/
      PHOTOPRISM_DATABASE_DRIVER: sqlite
      # Each worker indexes new photos, which takes a lot of memory.
      PHOTOPRISM_WORKERS: "1"
    ports:
      - "${PORT}:2342"
    volumes:
      - originals:/photoprism/originals
      - storage:/photoprism/storage
    stop_grace_period: 15s
    deploy:
      placement:
        constraints: ["node.hostname == ${BOARD}"]
volumes:
  originals:
  storage:
