services:
  linkding:
    image: sissbruecker/linkding:latest
    environment:
      LD_SUPERUSER_NAME: ${USERNAME}
      LD_SUPERUSER_PASSWORD: ${PASSWORD}
      LD_CSRF_TRUSTED_ORIGINS: https://${ADDRESS}
    volumes:
      - data:/etc/linkding/data
    healthcheck:
      test: [CMD, curl, -fsS, -o, /dev/null, "http://127.0.0.1:9090/health"]
      timeout: 20s
      retries: 5
      start_period: 10m
    deploy:
      labels:
        bramble.update: notify
        bramble.route: ${ADDRESS}:9090
        com.bramble.memory: 192M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
volumes:
  data:
