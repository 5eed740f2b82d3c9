#!/bin/sh
# certificates.sh FOLDER ADDRESS: an authority (ca.pem) with certificates for a server and two clients, and an unrelated authority (other-ca.pem).
set -eu
cd "$1"

issue() {
    name=$1
    shift
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$name" -keyout "$name.key" -out "$name.pem" "$@"
}

issue ca
issue other-ca
for holder in server board owner; do
    issue $holder -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -addext "subjectAltName=IP:$2"
done
# ZooKeeper wants both in one file.
cat server.key server.pem >server-with-key.pem
