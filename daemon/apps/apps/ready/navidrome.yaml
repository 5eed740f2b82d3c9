services:
  navidrome:
    image: deluan/navidrome:latest
    environment:
      # Creates the administrator at the first start, so that no visitor can.
      ND_DEVAUTOCREATEADMINPASSWORD: ${PASSWORD}
      # Navidrome would log that password in a warning.
      ND_LOGLEVEL: error
    volumes:
      - data:/data
      - media:/music:ro
    labels:
      bramble.backup.exclude: /data/cache/*
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:4533/ping"]
      timeout: 20s
      retries: 5
      start_period: 10m
    deploy:
      labels:
        bramble.update: notify
        bramble.route: ${ADDRESS}:4533
        com.bramble.memory: 128M
volumes:
  data:
  # A share on a NAS, or else the shared folder of the app samba.
  media:
    external: true
    name: ${LIBRARY:-samba_files}
