#!/bin/sh
# Starts MariaDB with the variables of its official image, which reads them only at the first start.
set -e
mkdir -p /run/mysqld
chown mysql /run/mysqld /var/lib/mysql
set -- --no-defaults --user=mysql --datadir=/var/lib/mysql --innodb-log-file-size=8M --skip-name-resolve
[ ! -d /var/lib/mysql/mysql ] || exec mariadbd "$@"
mariadb-install-db "$@" --skip-test-db
cat >/tmp/init.sql <<SQL
CREATE OR REPLACE USER root@'%' IDENTIFIED BY '$MARIADB_ROOT_PASSWORD';
GRANT ALL ON *.* TO root@'%' WITH GRANT OPTION;
ALTER USER root@localhost IDENTIFIED BY '$MARIADB_ROOT_PASSWORD';
DROP USER IF EXISTS mysql@localhost;
SQL
[ -z "$MARIADB_MYSQL_LOCALHOST_USER" ] || cat >>/tmp/init.sql <<SQL
CREATE USER mysql@localhost IDENTIFIED VIA unix_socket;
GRANT ${MARIADB_MYSQL_LOCALHOST_GRANTS:-USAGE} ON *.* TO mysql@localhost;
SQL
exec mariadbd "$@" --init-file=/tmp/init.sql
