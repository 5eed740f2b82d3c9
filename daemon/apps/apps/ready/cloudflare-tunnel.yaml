services:
  tunnel:
    image: cloudflare/cloudflared:latest
    command: [tunnel, --no-autoupdate, --metrics, "127.0.0.1:20241", run]
    environment:
      TUNNEL_TOKEN: ${TOKEN}
    # On whichever board the tunnel runs, localhost:80 leads to the routes.
    network_mode: host
    healthcheck:
      test: [CMD, cloudflared, tunnel, --metrics, "127.0.0.1:20241", ready]
      timeout: 20s
      retries: 5
      start_period: 2m
    deploy:
      labels:
        bramble.update: notify
        # Without this label, the tunnel's clients would count as the LAN, and reach every route.
        bramble.tunnel: "true"
        com.bramble.memory: 48M
