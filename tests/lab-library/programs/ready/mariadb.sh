#!/bin/sh
# Starts MariaDB with the variables of its official image.
set -e
mkdir -p /run/mysqld
chown mysql /run/mysqld /var/lib/mysql
set -- --no-defaults --user=mysql --datadir=/var/lib/mysql --innodb-log-file-size=8M --skip-name-resolve
[ -d /var/lib/mysql/mysql ] || mariadb-install-db "$@" --skip-test-db
cat >/tmp/init.sql <<SQL
CREATE OR REPLACE USER root@'%' IDENTIFIED BY '$MARIADB_ROOT_PASSWORD';
GRANT ALL ON *.* TO root@'%' WITH GRANT OPTION;
ALTER USER root@localhost IDENTIFIED BY '$MARIADB_ROOT_PASSWORD';
SQL
exec mariadbd "$@" --init-file=/tmp/init.sql
