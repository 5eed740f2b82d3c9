services:
  mariadb:
    image: mariadb:11.8
    environment:
      MARIADB_ROOT_PASSWORD: ${PASSWORD}
      MARIADB_AUTO_UPGRADE: "1"
    ports:
      - "${PORT}:3306"
    volumes:
      - data:/var/lib/mysql
    labels:
      # A dump also loads into other versions.
      bramble.backup.pre: >-
        MYSQL_PWD="$$MARIADB_ROOT_PASSWORD" mariadb-dump --user=root --all-databases --single-transaction --routines --events
        --result-file=/var/lib/mysql/dump.sql
      bramble.backup.post: rm -f /var/lib/mysql/dump.sql
    # By TCP, as the temporary server of the first start listens only on its socket.
    healthcheck:
      test: [CMD-SHELL, 'MYSQL_PWD="$$MARIADB_ROOT_PASSWORD" mariadb-admin --user=root --host=127.0.0.1 ping']
      timeout: 20s
      retries: 5
      start_period: 10m
    stop_grace_period: 90s
    deploy:
      labels:
        bramble.update: notify
      resources: { reservations: { memory: 256M } }
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
volumes:
  data:
