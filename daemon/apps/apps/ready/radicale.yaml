services:
  radicale:
    image: kozea/radicale:3
    environment:
      # A line for each user.
      USERS: |
        ${USERNAME}:${PASSWORD}
    entrypoint:
      - /bin/sh
      - -ec
      - |
        umask 077
        printf '%s' "$$USERS" >/dev/shm/users
        exec /app/bin/python /app/bin/radicale --hosts 0.0.0.0:5232 --logging-level warning \
          --auth-type htpasswd --auth-htpasswd-filename /dev/shm/users --auth-htpasswd-encryption plain
    volumes:
      - data:/var/lib/radicale
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:5232/.web/"]
      timeout: 20s
      retries: 5
      start_period: 2m
    deploy:
      labels:
        bramble.update: notify
        bramble.route: ${ADDRESS}:5232
        com.bramble.memory: 64M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
volumes:
  data:
