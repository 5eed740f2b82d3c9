services:
  heimdall:
    image: lscr.io/linuxserver/heimdall:latest
    environment:
      TZ: ${TZ}
      # Heimdall queries the pages that it links to, which are on the LAN.
      ALLOW_INTERNAL_REQUESTS: "true"
    ports:
      # Published only if PORT has a value: a port would lead past a sign-in of the route.
      - "${PORT:-127.0.0.1:}:80"
    volumes:
      - config:/config
    # A static file, as each page would write a session to the card.
    healthcheck:
      test: [CMD, curl, -sS, -o, /dev/null, "http://127.0.0.1/favicon.ico"]
      timeout: 20s
      retries: 5
      start_period: 10m
    deploy:
      labels:
        bramble.update: notify
        bramble.route: ${ADDRESS}:80
        com.bramble.memory: 96M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
volumes:
  config:
