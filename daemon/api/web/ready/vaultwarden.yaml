# Vaultwarden: a password server for the Bitwarden apps
# BOARD: Board that stores your passwords
# PORT: Web port = 8443
# Vaultwarden uses a self-signed certificate: your browser warns about it once, and you have to install it on phones.
version: "3.8"
services:
  vaultwarden:
    image: vaultwarden/server:latest
    environment:
      # Security keys and attachments work only at this address, which "Open" leads to.
      DOMAIN: https://${BOARD}.local:${PORT}
      ROCKET_PORT: "443"
      ROCKET_TLS: '{certs="/data/tls.pem",key="/data/tls.key"}'
    # Apple devices reject certificates with a longer validity. The certificate is renewed by a start in its last month.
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
