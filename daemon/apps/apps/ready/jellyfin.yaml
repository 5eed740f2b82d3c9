services:
  jellyfin:
    image: jellyfin/jellyfin:12
    # Unless Jellyfin trusts the route's proxy, it takes every client for the LAN. Its dashboard edits the same file, under Networking.
    entrypoint:
      - /bin/sh
      - -ec
      - |
        mkdir -p "$$JELLYFIN_CONFIG_DIR"
        [ -s "$$JELLYFIN_CONFIG_DIR/network.xml" ] || cat >"$$JELLYFIN_CONFIG_DIR/network.xml" <<XML
        <NetworkConfiguration>
          <KnownProxies>
            <string>10.0.0.0/8</string>
          </KnownProxies>
        </NetworkConfiguration>
        XML
        exec /jellyfin/jellyfin
    ports:
      # Published only if PORT has a value: a port would lead past a sign-in of the route.
      - "${PORT:-127.0.0.1:}:8096"
    volumes:
      - config:/config
      - cache:/cache
      - media:/media:ro
    labels:
      bramble.backup.exclude: /cache
    # The first start creates a database, which is slow on an SD card. Meanwhile /health answers "Degraded", which the image's own test accepts.
    healthcheck:
      test: [CMD-SHELL, 'curl --noproxy localhost -fsS http://localhost:8096/health | grep -qx Healthy']
      timeout: 20s
      retries: 5
      start_period: 10m
    deploy:
      labels:
        bramble.update: notify
        bramble.route: ${ADDRESS}:8096
        com.bramble.memory: 512M
volumes:
  config:
  cache:
  # A share on a NAS, or else the shared folder of the app samba.
  media:
    external: true
    name: ${LIBRARY:-samba_files}
