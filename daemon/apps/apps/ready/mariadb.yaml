services:
  mariadb:
    image: mariadb:11.8
    environment:
      MARIADB_ROOT_PASSWORD: ${PASSWORD}
      MARIADB_AUTO_UPGRADE: "1"
      # The account of the backup hook. It signs in by the socket, so root's password can be changed in MariaDB.
      MARIADB_MYSQL_LOCALHOST_USER: "1"
      MARIADB_MYSQL_LOCALHOST_GRANTS: SELECT, SHOW VIEW, TRIGGER, EVENT
    ports:
      - "${PORT}:3306"
    volumes:
      - data:/var/lib/mysql
    labels:
      # A dump also loads into other versions. The image adds the account mysql only to new data, so other data is dumped by root.
      bramble.backup.pre: |
        dump='mariadb-dump --all-databases --single-transaction --routines --events --result-file=/var/lib/mysql/dump.sql'
        su -s /bin/sh -c "$$dump --user=mysql" mysql || MYSQL_PWD="$$MARIADB_ROOT_PASSWORD" $$dump --user=root
      bramble.backup.post: rm -f /var/lib/mysql/dump.sql
    # By TCP, as the temporary server of the first start listens only on its socket. A ping also succeeds if the password is refused.
    healthcheck:
      test: [CMD-SHELL, 'MYSQL_PWD="$$MARIADB_ROOT_PASSWORD" mariadb-admin --user=root --host=127.0.0.1 ping']
      timeout: 20s
      retries: 5
      start_period: 10m
    stop_grace_period: 90s
    deploy:
      labels:
        bramble.update: notify
        com.bramble.memory: 256M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
volumes:
  data:
