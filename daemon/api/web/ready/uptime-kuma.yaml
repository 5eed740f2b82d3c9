# Uptime Kuma: tells you when something stops answering
# BOARD: Board that keeps its data
# PORT: Port of its page = 3001
# Its page asks for a database first: choose SQLite.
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
