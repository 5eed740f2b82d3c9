services:
  audiobookshelf:
    image: ghcr.io/advplyr/audiobookshelf:latest
    environment:
      TZ: ${TZ}
    volumes:
      - config:/config
      - metadata:/metadata
      - podcasts:/podcasts
      - media:/media:ro
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1/healthcheck"]
      timeout: 20s
      retries: 5
      start_period: 5m
    deploy:
      labels:
        bramble.update: notify
        bramble.route: ${ADDRESS}:80
        com.bramble.memory: 192M
        # Podcasts are fetched on the hour, or at midnight.
        com.bramble.awake: 23:50-00:30 ${TZ}
volumes:
  config:
  metadata:
  podcasts:
  # A share on a NAS, or else the shared folder of the app samba.
  media:
    external: true
    name: ${LIBRARY:-samba_files}
