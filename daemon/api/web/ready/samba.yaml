# Samba: a shared folder for Windows, Mac and Linux
# BOARD: Board that stores the files
# PASSWORD: Password of the user pi
# Afterwards, open \\BOARD.local\Files on Windows, smb://BOARD.local/Files on a Mac.
version: "3.8"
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
    # Its port opens after the first health check, which would wait a whole interval.
    healthcheck:
      start_period: 2m
    deploy:
      placement:
        constraints: ["node.hostname == ${BOARD}"]
volumes:
  files:
