services:
  syncthing:
    image: syncthing/syncthing:2
    # Other devices show this name.
    hostname: syncthing
    environment:
      USERNAME: ${USERNAME}
      PASSWORD: ${PASSWORD}
    # Without a password, anyone on the LAN could share the files. The checksum tells a new answer from a password that was changed in Syncthing.
    entrypoint:
      - /bin/entrypoint.sh
      - /bin/sh
      - -ec
      - |
        login=$$(printf '%s\n' "$$USERNAME" "$$PASSWORD" | sha256sum)
        if ! grep -qs '<password>[^<]' "$$STHOMEDIR/config.xml" || ! grep -qsxF "$$login" "$$STHOMEDIR/login.sha256"; then
          printf '%s\n' "$$PASSWORD" | syncthing generate --gui-user="$$USERNAME" --gui-password=-
          (umask 077 && echo "$$login" >"$$STHOMEDIR/login.sha256")
        fi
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
        com.bramble.memory: 128M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
volumes:
  data:
