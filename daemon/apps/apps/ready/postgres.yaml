services:
  postgres:
    image: postgres:17
    environment:
      POSTGRES_PASSWORD: ${PASSWORD}
    ports:
      - "${PORT}:5432"
    volumes:
      - data:/var/lib/postgresql/data
    labels:
      # A dump also loads into a later major version, which the files don't.
      bramble.backup.pre: pg_dumpall --username postgres --file /var/lib/postgresql/data/dump.sql
      bramble.backup.post: rm -f /var/lib/postgresql/data/dump.sql
    # By TCP, as the temporary server of the first start listens only on its socket.
    healthcheck:
      test: [CMD, pg_isready, --host, 127.0.0.1, --username, postgres]
      timeout: 20s
      retries: 5
      start_period: 10m
    # The shutdown checkpoint is slow on an SD card.
    stop_grace_period: 90s
    deploy:
      labels:
        bramble.update: notify
        com.bramble.memory: 192M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
volumes:
  data:
