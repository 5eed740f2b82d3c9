#!/bin/sh
# Starts PostgreSQL with the variables of its official image.
set -e
user=${POSTGRES_USER:-postgres}
database=${POSTGRES_DB:-$user}
mkdir -p /var/run/postgresql "$PGDATA"
chown postgres /var/run/postgresql "$PGDATA"
if [ ! -e "$PGDATA/PG_VERSION" ]; then
    echo "$POSTGRES_PASSWORD" >/tmp/password
    su -p postgres -c "initdb --no-sync --no-locale --encoding=UTF8 --auth-host=scram-sha-256 --auth-local=trust --pwfile=/tmp/password -U $user"
    echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
    [ "$database" = postgres ] || echo "CREATE DATABASE $database" | su -p postgres -c 'postgres --single -c jit=off postgres'
fi
exec su -p postgres -c "exec postgres -c listen_addresses='*' -c jit=off"
