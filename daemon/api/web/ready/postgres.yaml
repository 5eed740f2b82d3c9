# PostgreSQL: a database
# BOARD: Board that stores the data
# PORT: Port for clients = 5432
# PASSWORD: Password of the user postgres
version: "3.8"
services:
  postgres:
    image: postgres:17
    environment:
      POSTGRES_PASSWORD: ${PASSWORD}
    ports:
      - "${PORT}:5432"
    volumes:
      - data:/var/lib/postgresql/data
    # The shutdown checkpoint is slow on an SD card.
    stop_grace_period: 90s
    deploy:
      placement:
        constraints: ["node.hostname == ${BOARD}"]
volumes:
  data:
