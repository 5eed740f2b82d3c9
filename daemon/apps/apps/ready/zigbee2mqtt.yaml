services:
  zigbee2mqtt:
    image: ghcr.io/koenkk/zigbee2mqtt:2
    environment:
      TZ: ${TZ}
      ZIGBEE2MQTT_CONFIG_FRONTEND_ENABLED: "true"
      ZIGBEE2MQTT_CONFIG_FRONTEND_AUTH_TOKEN: ${PASSWORD}
      # The default writes a log file to the card.
      ZIGBEE2MQTT_CONFIG_ADVANCED_LOG_OUTPUT: '["console"]'
    # Without a stick, it can use a coordinator on the LAN.
    devices: ["${STICK}"]
    volumes:
      - data:/app/data
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:8080/"]
      timeout: 20s
      retries: 5
      start_period: 10m
    deploy:
      labels:
        bramble.update: notify
        bramble.route: ${ADDRESS}:8080
        com.bramble.memory: 128M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
volumes:
  data:
