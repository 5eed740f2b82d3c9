# Home Assistant: lights, heating and sensors
# BOARD: Board that stores its data
# TZ: Time zone = Europe/London
version: "3.8"
services:
  home-assistant:
    image: ghcr.io/home-assistant/home-assistant:stable
    environment:
      TZ: ${TZ}
    volumes:
      - config:/config
    # Device discovery uses multicast on the LAN, which needs the host network.
    networks:
      - host
    stop_grace_period: 60s
    deploy:
      labels:
        bramble.page: "http://:8123/"
      placement:
        constraints: ["node.hostname == ${BOARD}"]
volumes:
  config:
networks:
  host:
    external: true
