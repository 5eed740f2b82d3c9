services:
  syncthing:
    image: syncthing/syncthing:2
    # Other devices show this name.
    hostname: syncthing
    environment:
      USERNAME: ${USERNAME}
      PASSWORD: ${PASSWORD}
    # Without a password, anyone on the LAN could share the files.
    entrypoint:
      - /bin/entrypoint.sh
      - /bin/sh
      - -ec
      - |
        printf '%s\n' "$$PASSWORD" | syncthing generate --gui-user="$$USERNAME" --gui-password=-
        exec syncthing serve --no-browser
    ports:
      - "22000:22000/tcp"
      - "22000:22000/udp"
    volumes:
      - data:/var/syncthing
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:8384/rest/noauth/health"]
      timeout: 20s
      retries: 5
      start_period: 10m
    deploy:
      labels:
        bramble.update: notify
        bramble.route: ${ADDRESS}:8384
      resources: { reservations: { memory: 128M } }
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
volumes:
  data:
