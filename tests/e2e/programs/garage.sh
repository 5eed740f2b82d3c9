#!/bin/sh
# Garage on loopback, with S3 on port 3900.
# Usage: garage.sh PROGRAM FOLDER serve, then garage.sh PROGRAM FOLDER set-up ACCESS_KEY SECRET for the bucket "backups".
set -eu
garage=$1
export GARAGE_CONFIG_FILE="$2/garage.toml" RUST_LOG=error
if [ "$3" = serve ]; then
    cat >"$GARAGE_CONFIG_FILE" <<END
metadata_dir = "$2/meta"
data_dir = "$2/data"
db_engine = "sqlite"
replication_factor = 1
rpc_bind_addr = "127.0.0.1:3901"
rpc_public_addr = "127.0.0.1:3901"
rpc_secret = "$(printf %064d 1)"

[s3_api]
s3_region = "garage"
api_bind_addr = "127.0.0.1:3900"
END
    exec "$garage" server
fi
node=$("$garage" node id --quiet)
"$garage" layout assign --zone home --capacity 1G "${node%@*}"
"$garage" layout apply --version 1
"$garage" bucket create backups
"$garage" key import --yes "$4" "$5"
"$garage" bucket allow --read --write --key "$4" backups
