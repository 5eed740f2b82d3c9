# Uptime Kuma: alerts you when a service goes down
# BOARD: Board that stores its data
# PORT: Web port = 3001
# Uptime Kuma first asks for a database: choose SQLite.
version: "3.8"
services:
  uptime-kuma:
    image: louislam/uptime-kuma:2-slim
    ports:
      - "${PORT}:3001"
    volumes:
      - data:/app/data
    deploy:
      placement:
        constraints: ["node.hostname == ${BOARD}"]
volumes:
  data:
