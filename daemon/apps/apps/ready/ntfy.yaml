services:
  ntfy:
    image: binwiederhier/ntfy:v2
    environment:
      USERNAME: ${USERNAME}
      NTFY_PASSWORD: ${PASSWORD}
      NTFY_BASE_URL: http://${ADDRESS}
      NTFY_BEHIND_PROXY: "true"
      NTFY_CACHE_FILE: /var/lib/ntfy/cache.db
      NTFY_ATTACHMENT_CACHE_DIR: /var/lib/ntfy/attachments
      NTFY_AUTH_FILE: /var/lib/ntfy/users.db
      NTFY_AUTH_DEFAULT_ACCESS: deny-all
      NTFY_ENABLE_LOGIN: "true"
      # Otherwise ntfy logs its statistics every minute.
      NTFY_LOG_LEVEL: warn
      # Without this setting, an iPhone may get messages hours late. With it, ntfy.sh learns each message's ID and a hash of its topic.
      # NTFY_UPSTREAM_BASE_URL: https://ntfy.sh
    # The checksum tells a new answer from a password that was changed in ntfy.
    entrypoint:
      - /bin/sh
      - -ec
      - |
        login=$$(printf '%s\n' "$$USERNAME" "$$NTFY_PASSWORD" | sha256sum)
        if [ ! -s "$$NTFY_AUTH_FILE" ] || ! grep -qsxF "$$login" /var/lib/ntfy/login.sha256; then
          touch "$$NTFY_AUTH_FILE"
          ntfy user add --role=admin --ignore-exists "$$USERNAME"
          ntfy user change-pass "$$USERNAME"
          (umask 077 && echo "$$login" >/var/lib/ntfy/login.sha256)
        fi
        exec ntfy serve
    volumes:
      - data:/var/lib/ntfy
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1/v1/health"]
      timeout: 20s
      retries: 5
      start_period: 2m
    deploy:
      labels:
        bramble.update: notify
        bramble.route: ${ADDRESS}:80
        com.bramble.memory: 48M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
volumes:
  data:
