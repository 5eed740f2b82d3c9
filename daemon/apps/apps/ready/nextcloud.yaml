services:
  nextcloud:
    # Nextcloud can't skip a major version: raise this number by one at a time.
    image: &image nextcloud:34-apache
    environment: &environment
      POSTGRES_HOST: database
      POSTGRES_DB: nextcloud
      POSTGRES_USER: nextcloud
      POSTGRES_PASSWORD: ${DATABASE_PASSWORD}
      NEXTCLOUD_ADMIN_USER: ${USERNAME}
      NEXTCLOUD_ADMIN_PASSWORD: ${PASSWORD}
      NEXTCLOUD_TRUSTED_DOMAINS: ${ADDRESS}
      OVERWRITECLIURL: https://${ADDRESS}
      # Nextcloud reads the client's address and protocol from the route's headers.
      APACHE_DISABLE_REWRITE_IP: "1"
      TRUSTED_PROXIES: 10.0.0.0/8 172.30.0.0/16
    # The image reads NEXTCLOUD_TRUSTED_DOMAINS only at the installation, and Nextcloud would refuse a new address or a second name.
    # The proxy passes on only the route's own names. The command fails after an interrupted installation, which must not end the container.
    entrypoint:
      - /bin/sh
      - -ec
      - |
        hook=/docker-entrypoint-hooks.d/before-starting/address.sh
        printf '%s\n' '#!/bin/sh' 'php /var/www/html/occ config:system:set trusted_domains 1 --value="*" || true' >$$hook
        chmod 755 $$hook
        exec /entrypoint.sh apache2-foreground
    volumes:
      - files:/var/www/html
    depends_on: [database]
    # The first start and each update copy thousands of files.
    healthcheck:
      test: [CMD, curl, -fsS, -o, /dev/null, "http://localhost/status.php"]
      timeout: 20s
      retries: 5
      start_period: 30m
    deploy:
      labels:
        bramble.update: notify
        bramble.route: ${ADDRESS}:80
        com.bramble.memory: 512M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
  # Nextcloud's background jobs.
  cron:
    image: *image
    entrypoint: /cron.sh
    environment: *environment
    volumes:
      - files:/var/www/html
    depends_on: [nextcloud]
    deploy:
      labels:
        bramble.update: notify
        com.bramble.memory: 64M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
  database:
    image: postgres:17
    environment:
      POSTGRES_USER: nextcloud
      POSTGRES_PASSWORD: ${DATABASE_PASSWORD}
    volumes:
      - database:/var/lib/postgresql/data
    labels:
      # A dump also loads into a later major version, which the files don't.
      bramble.backup.pre: pg_dumpall --username nextcloud --file /var/lib/postgresql/data/dump.sql
      bramble.backup.post: rm -f /var/lib/postgresql/data/dump.sql
    # By TCP, as the temporary server of the first start listens only on its socket.
    healthcheck:
      test: [CMD, pg_isready, --host, 127.0.0.1, --username, nextcloud]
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
  files:
  database:
