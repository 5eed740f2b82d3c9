services:
  miniflux:
    image: miniflux/miniflux:latest
    environment:
      DATABASE_URL: postgres://miniflux:${DATABASE_PASSWORD}@database/miniflux?sslmode=disable
      RUN_MIGRATIONS: "1"
      CREATE_ADMIN: "1"
      ADMIN_USERNAME: ${USERNAME}
      ADMIN_PASSWORD: ${PASSWORD}
      BASE_URL: http://${ADDRESS}
      # Miniflux reads the client's address and protocol from the route's headers.
      TRUSTED_REVERSE_PROXY_NETWORKS: 10.0.0.0/8
    depends_on: [database]
    healthcheck:
      test: [CMD, /usr/bin/miniflux, -healthcheck, auto]
      timeout: 20s
      retries: 5
      start_period: 5m
    deploy:
      labels:
        bramble.update: notify
        bramble.route: ${ADDRESS}:8080
        com.bramble.memory: 48M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
  database:
    image: postgres:17
    environment:
      POSTGRES_USER: miniflux
      POSTGRES_PASSWORD: ${DATABASE_PASSWORD}
    volumes:
      - database:/var/lib/postgresql/data
    labels:
      # A dump also loads into a later major version, which the files don't.
      bramble.backup.pre: pg_dumpall --username miniflux --file /var/lib/postgresql/data/dump.sql
      bramble.backup.post: rm -f /var/lib/postgresql/data/dump.sql
    # By TCP, as the temporary server of the first start listens only on its socket.
    healthcheck:
      test: [CMD, pg_isready, --host, 127.0.0.1, --username, miniflux]
      timeout: 20s
      retries: 5
      start_period: 10m
    # The shutdown checkpoint is slow on an SD card.
    stop_grace_period: 90s
    deploy:
      labels:
        bramble.update: notify
        com.bramble.memory: 96M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
volumes:
  database:
