services:
  server:
    image: ghcr.io/immich-app/immich-server:v3
    environment:
      TZ: ${TZ}
      DB_HOSTNAME: database
      DB_USERNAME: postgres
      DB_PASSWORD: ${DATABASE_PASSWORD}
      DB_DATABASE_NAME: immich
      REDIS_HOSTNAME: queue
      IMMICH_MACHINE_LEARNING_URL: http://learning:3003
    volumes:
      - ${LIBRARY:+chosen-}library:/data
    depends_on: [database, queue]
    # The image has its own test. The first start imports the names of all places.
    healthcheck:
      timeout: 20s
      retries: 5
      start_period: 20m
    deploy:
      labels:
        bramble.update: notify
        bramble.route: ${ADDRESS}:2283
        com.bramble.memory: 1280M
        # At midnight, Immich empties its trash and makes memories.
        com.bramble.awake: 23:50-00:30 ${TZ}
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
  # Finds faces and objects. It holds no data, so it runs on any board that has room.
  learning:
    image: ghcr.io/immich-app/immich-machine-learning:v3
    volumes:
      - models:/cache
    labels:
      # The models are downloaded again when they are needed.
      bramble.backup.exclude: /cache
    depends_on: [server]
    # The image has its own test.
    healthcheck:
      timeout: 60s
      retries: 5
      start_period: 10m
    deploy:
      labels:
        bramble.update: notify
        bramble.volume_affinity: "false"
        com.bramble.optional: "true"
        com.bramble.memory: 1536M
  queue:
    image: valkey/valkey:9-alpine
    volumes:
      - queue:/data
    healthcheck:
      test: [CMD, valkey-cli, ping]
      timeout: 20s
      retries: 5
      start_period: 2m
    deploy:
      labels:
        bramble.update: notify
        com.bramble.memory: 32M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
  database:
    image: ghcr.io/immich-app/postgres:14-vectorchord0.4.3-pgvectors0.2.0
    environment:
      POSTGRES_USER: postgres
      POSTGRES_PASSWORD: ${DATABASE_PASSWORD}
      POSTGRES_DB: immich
      POSTGRES_INITDB_ARGS: --data-checksums
    shm_size: 128mb
    volumes:
      - database:/var/lib/postgresql/data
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
        com.bramble.memory: 1024M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
volumes:
  library:
  # Takes the place of library if LIBRARY names a share on a NAS.
  chosen-library:
    external: true
    name: ${LIBRARY:-none}
  models:
  queue:
  database:
