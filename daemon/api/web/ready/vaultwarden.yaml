# Vaultwarden: passwords, for the Bitwarden apps
# BOARD: Board that keeps your passwords
# PORT: Port of its page = 8443
# It makes its certificate by itself: your browser warns of that once, and phones must be given it.
version: "3.8"
services:
  vaultwarden:
    image: vaultwarden/server:latest
    environment:
      # Security keys and attachments work only at this address, which "Open" leads to.
      DOMAIN: https://${BOARD}.local:${PORT}
      ROCKET_PORT: "443"
      ROCKET_TLS: '{certs="/data/tls.pem",key="/data/tls.key"}'
    # Apple's devices take no certificate that lasts longer. A new one is made at a start in the last month of the old one.
    command:
      - sh
      - -c
      - |
        [ -e /data/tls.pem ] && openssl x509 -noout -checkend 2592000 -in /data/tls.pem ||
            openssl req -x509 -newkey rsa:2048 -nodes -days 820 -subj /CN=vaultwarden -addext extendedKeyUsage=serverAuth \
                -addext subjectAltName=DNS:${BOARD}.local,DNS:${BOARD} -keyout /data/tls.key -out /data/tls.pem
        exec /start.sh
    ports:
      - "${PORT}:443"
    volumes:
      - data:/data
    # Its port opens after the first health check, which would wait a minute.
    healthcheck:
      start_period: 5m
    deploy:
      placement:
        constraints: ["node.hostname == ${BOARD}"]
volumes:
  data:
