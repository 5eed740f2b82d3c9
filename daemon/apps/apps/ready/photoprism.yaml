services:
  photoprism:
    image: photoprism/photoprism:latest
    environment:
      PHOTOPRISM_ADMIN_USER: admin
      PHOTOPRISM_ADMIN_PASSWORD: ${PASSWORD}
      PHOTOPRISM_SITE_URL: http://${ADDRESS}/
      # The route provides HTTPS.
      PHOTOPRISM_DISABLE_TLS: "true"
      # Otherwise all clients of the route share one limit for failed sign-ins.
      PHOTOPRISM_TRUSTED_PROXY: 10.0.0.0/8
      PHOTOPRISM_DATABASE_DRIVER: sqlite
      # Each worker indexes new photos, which takes a lot of memory.
      PHOTOPRISM_WORKERS: "1"
    ports:
      # Published only if PORT has a value: a port would lead past a sign-in of the route.
      - "${PORT:-127.0.0.1:}:2342"
    volumes:
      - ${LIBRARY:+chosen-}originals:/photoprism/originals
      - storage:/photoprism/storage
    healthcheck:
      test: [CMD, curl, -fsS, -o, /dev/null, "http://127.0.0.1:2342/api/v1/status"]
      timeout: 20s
      retries: 5
      start_period: 20m
    stop_grace_period: 15s
    deploy:
      labels:
        bramble.update: notify
        bramble.route: ${ADDRESS}:2342
        com.bramble.memory: 2048M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
volumes:
  originals:
  # Takes the place of originals if LIBRARY names a share on a NAS.
  chosen-originals:
    external: true
    name: ${LIBRARY:-none}
  storage:
