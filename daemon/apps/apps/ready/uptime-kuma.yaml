services:
  uptime-kuma:
    image: louislam/uptime-kuma:2-slim
    ports:
      # Published only if PORT has a value: a port would lead past a sign-in of the route.
      - "${PORT:-127.0.0.1:}:3001"
    volumes:
      - data:/app/data
    # The image has its own test.
    healthcheck:
      timeout: 30s
      retries: 5
      start_period: 10m
    deploy:
      labels:
        bramble.update: notify
        bramble.route: ${ADDRESS}:3001
        com.bramble.memory: 192M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
volumes:
  data:
