# Mosquitto: an MQTT broker, for messages between devices
# BOARD: Board that stores its data
# PORT: MQTT port = 1883
# USERNAME: User name for devices = devices
# PASSWORD: Password for devices
version: "3.8"
services:
  mosquitto:
    image: eclipse-mosquitto:2
    environment:
      USERNAME: ${USERNAME}
      PASSWORD: ${PASSWORD}
    command:
      - sh
      - -c
      - |
        cd /mosquitto/data && rm -f passwords && mosquitto_passwd -b -c passwords "$$USERNAME" "$$PASSWORD" && chown mosquitto:mosquitto passwords
        printf '%s\n' 'listener 1883' 'password_file /mosquitto/data/passwords' 'persistence true' \
            'persistence_location /mosquitto/data/' >/tmp/mosquitto.conf
        exec mosquitto -c /tmp/mosquitto.conf
    ports:
      - "${PORT}:1883"
    volumes:
      - data:/mosquitto/data
    deploy:
      placement:
        constraints: ["node.hostname == ${BOARD}"]
volumes:
  data:
