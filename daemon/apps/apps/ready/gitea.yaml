services:
  gitea:
    image: gitea/gitea:1-rootless
    environment:
      USERNAME: ${USERNAME}
      PASSWORD: ${PASSWORD}
      GITEA__database__DB_TYPE: sqlite3
      GITEA__security__INSTALL_LOCK: "true"
      GITEA__security__SECRET_KEY: ${SECRET_KEY}
      # Gitea reads the client's address from the route's headers.
      GITEA__security__REVERSE_PROXY_TRUSTED_PROXIES: 10.0.0.0/8
      GITEA__server__DOMAIN: ${ADDRESS}
      GITEA__server__ROOT_URL: http://${ADDRESS}/
      GITEA__server__SSH_DOMAIN: ${ADDRESS}
      GITEA__server__SSH_PORT: ${PORT}
      GITEA__service__DISABLE_REGISTRATION: "true"
      # Otherwise each health check is logged.
      GITEA__log__LEVEL: warn
    # Creates the first administrator, so that no visitor can.
    command:
      - sh
      - -ec
      - |
        gitea migrate
        gitea admin user list --admin | grep -Eq '^[0-9]+ ' ||
          gitea admin user create --admin --username "$$USERNAME" --password "$$PASSWORD" \
            --email "$$USERNAME@${ADDRESS}" --must-change-password=false
        exec gitea web
    ports:
      - "${PORT}:2222"
    volumes:
      - data:/var/lib/gitea
      - config:/etc/gitea
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:3000/api/healthz"]
      timeout: 20s
      retries: 5
      start_period: 10m
    deploy:
      labels:
        bramble.update: notify
        bramble.route: ${ADDRESS}:3000
        com.bramble.memory: 256M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
volumes:
  data:
  config:
