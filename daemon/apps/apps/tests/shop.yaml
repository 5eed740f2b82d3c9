version: "2.4"
name: shop
x-common: &common
  restart: unless-stopped
  pull_policy: missing
services:
  web:
    <<: *common
    image: nginx:${TAG:-1.27}
    container_name: storefront
    mem_limit: 256m
    ports:
      - "${PORT:-8080}:80"
    environment:
      URL: postgres://shop:${DB_PASSWORD}@db/shop
      FORMAT: "{{.Name}} costs $$5"
    volumes:
      - ${DATA}/uploads:/uploads
      - ./site.conf:/etc/nginx/conf.d/site.conf:ro
    secrets: [key, api]
    labels:
      bramble.route: shop:80
    depends_on:
      db:
        condition: service_healthy
      migrate:
        condition: service_completed_successfully
  db:
    extends: { file: common.yaml, service: base }
    image: postgres:17
    env_file: db.env
    shm_size: 128mb
    volumes:
      - /cache
    healthcheck:
      test: pg_isready
      interval: 10s
  migrate:
    image: postgres:17
    command: [psql, "--set=password=${DB_PASSWORD}"]
  radio:
    image: alpine
    network_mode: host
    privileged: true
    devices:
      - /dev/ttyUSB0:/dev/radio
  tools:
    image: alpine
    profiles: [debug]
secrets:
  key:
    file: ./tls.key
  api:
    environment: API
