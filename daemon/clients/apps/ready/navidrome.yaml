services:
  navidrome:
    image: deluan/navidrome:latest
    volumes:
      - data:/data
      - media:/music:ro
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:4533/ping"]
      timeout: 20s
      retries: 5
      start_period: 10m
    deploy:
      labels:
        bramble.update: notify
        bramble.route: ${ADDRESS}:4533
      resources: { reservations: { memory: 128M } }
volumes:
  data:
  # The shared folder of the app samba.
  media:
    external: true
    name: samba_files
