# PostgreSQL: a database
# BOARD: Board that keeps the data
# PORT: Port for programs = 5432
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
    # It writes all that is in memory before it ends, which takes a while on a card.
    stop_grace_period: 90s
    deploy:
      placement:
        constraints: ["node.hostname == ${BOARD}"]
volumes:
  data:
