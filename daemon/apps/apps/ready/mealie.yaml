services:
  mealie:
    image: ghcr.io/mealie-recipes/mealie:latest
    environment:
      TZ: ${TZ}
      BASE_URL: http://${ADDRESS}
      ALLOW_SIGNUP: "false"
    volumes:
      - data:/app/data
    # The image has its own test.
    healthcheck:
      timeout: 20s
      retries: 5
      start_period: 10m
    deploy:
      labels:
        bramble.update: notify
        bramble.route: ${ADDRESS}:9000
        com.bramble.memory: 384M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
volumes:
  data:
