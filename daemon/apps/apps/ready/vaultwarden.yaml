services:
  vaultwarden:
    image: vaultwarden/server:latest
    environment:
      # Security keys and attachments work only at this address.
      DOMAIN: https://${ADDRESS}
      SIGNUPS_ALLOWED: ${OPEN_SIGNUPS}
    volumes:
      - data:/data
    # The image has its own test.
    healthcheck:
      timeout: 20s
      retries: 5
      start_period: 5m
    deploy:
      labels:
        bramble.update: notify
        bramble.route: ${ADDRESS}:80
        com.bramble.memory: 64M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
volumes:
  data:
