services:
  mosquitto:
    image: eclipse-mosquitto:2
    environment:
      USERNAME: ${USERNAME}
      PASSWORD: ${PASSWORD}
    command:
      - sh
      - -ec
      - |
        cd /mosquitto/data
        rm -f passwords
        mosquitto_passwd -b -c passwords "$$USERNAME" "$$PASSWORD"
        chown mosquitto:mosquitto . passwords
        printf '%s\n' 'listener 1883' 'password_file /mosquitto/data/passwords' 'connection_messages false' \
          'persistence true' 'persistence_location /mosquitto/data/' >/tmp/mosquitto.conf
        exec mosquitto -c /tmp/mosquitto.conf
    ports:
      - "${PORT}:1883"
    volumes:
      - data:/mosquitto/data
    labels:
      # Retained messages are in memory. At this signal, Mosquitto replaces their file.
      bramble.backup.pre: |
        inode() { stat -c %i /mosquitto/data/mosquitto.db 2>/dev/null; }
        old=$$(inode)
        kill -USR1 1
        for _ in $$(seq 60); do [ "$$(inode)" != "$$old" ] && exit 0; sleep 1; done
        exit 1
    healthcheck:
      test: [CMD-SHELL, 'mosquitto_sub -h 127.0.0.1 -u "$$USERNAME" -P "$$PASSWORD" -t health -E']
      timeout: 20s
      retries: 5
      start_period: 2m
    deploy:
      labels:
        bramble.update: notify
        com.bramble.memory: 16M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
volumes:
  data:
