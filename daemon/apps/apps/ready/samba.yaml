services:
  samba:
    image: ghcr.io/servercontainers/samba:latest
    environment:
      ACCOUNT_pi: ${PASSWORD}
      UID_pi: "1000"
      SAMBA_VOLUME_CONFIG_files: "[Files]; path=/shares/files; valid users = pi; guest ok = no; read only = no; browseable = yes; force user = root"
      # Announcements from inside a container do not reach the LAN.
      AVAHI_DISABLE: "1"
      WSDD2_DISABLE: "1"
      NETBIOS_DISABLE: "1"
    ports:
      - "445:445"
    volumes:
      - files:/shares/files
    healthcheck:
      test: [CMD-SHELL, "netstat -ltn | grep -q ':445 '"]
      timeout: 20s
      retries: 5
      start_period: 2m
    deploy:
      labels:
        bramble.update: notify
        com.bramble.memory: 64M
      placement: { constraints: ["${BOARD:+node.hostname == ${BOARD}}"] }
volumes:
  files:
