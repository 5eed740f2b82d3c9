services:
  paperless:
    image: ghcr.io/paperless-ngx/paperless-ngx:latest
    environment:
      PAPERLESS_REDIS: redis://queue:6379
      PAPERLESS_DBENGINE: sqlite
      PAPERLESS_SECRET_KEY: ${SECRET_KEY}
      PAPERLESS_ADMIN_USER: ${USERNAME}
      PAPERLESS_ADMIN_PASSWORD: ${PASSWORD}
      PAPERLESS_CSRF_TRUSTED_ORIGINS: https://${ADDRESS}
      # For the route's second names.
      PAPERLESS_PROXY_SSL_HEADER: '["HTTP_X_FORWARDED_PROTO", "https"]'
      # Otherwise all clients of the route share one limit for failed sign-ins.
      PAPERLESS_ALLAUTH_TRUSTED_CLIENT_IP_HEADER: X-Real-IP
      PAPERLESS_TIME_ZONE: ${TZ}
      # The image also reads deu, fra, ita and spa; join several with +.
      PAPERLESS_OCR_LANGUAGE: eng
      # Text recognition would otherwise take all cores.
      PAPERLESS_TASK_WORKERS: "1"
      PAPERLESS_THREADS_PER_WORKER: "2"
    volumes:
      - data:/usr/src/paperless/data
      - media:/usr/src/paperless/media
      - consume:/usr/src/paperless/consume
      - export:/usr/src/paperless/export
    depends_on: [queue]
    healthcheck:
      test: [CMD, curl, -fsS, -o, /dev/null, "http://127.0.0.1:8000/"]
      timeout: 20s
      retries: 5
      start_period: 20m
    deploy:
      labels:
        bramble.update: notify
        bramble.route: ${ADDRESS}:8000
        com.bramble.memory: 1024M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
  queue:
    image: valkey/valkey:9-alpine
    volumes:
      - queue:/data
    healthcheck:
      test: [CMD, valkey-cli, ping]
      timeout: 20s
      retries: 5
      start_period: 2m
    deploy:
      labels:
        bramble.update: notify
        com.bramble.memory: 32M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
volumes:
  data:
  media:
  consume:
  export:
  queue:
