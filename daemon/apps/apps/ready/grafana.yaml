services:
  grafana:
    image: grafana/grafana:latest
    environment:
      GF_SECURITY_ADMIN_USER: ${USERNAME}
      GF_SECURITY_ADMIN_PASSWORD: ${PASSWORD}
      GF_SECURITY_SECRET_KEY: ${SECRET_KEY}
      GF_SERVER_ROOT_URL: http://${ADDRESS}/
    volumes:
      - data:/var/lib/grafana
    # The first start runs hundreds of migrations, which is slow on an SD card.
    healthcheck:
      test: [CMD, curl, -fsS, -o, /dev/null, "http://127.0.0.1:3000/api/health"]
      timeout: 20s
      retries: 5
      start_period: 20m
    deploy:
      labels:
        bramble.update: notify
        bramble.route: ${ADDRESS}:3000
        com.bramble.memory: 512M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
volumes:
  data:
