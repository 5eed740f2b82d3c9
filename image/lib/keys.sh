# shellcheck shell=bash
# The keys that sign updates for this image's boards.

# Finds the development key pair. It is not kept next to the image, because users publish that folder. A key that an earlier release created
# there is moved, unless another key already exists.
find_keys() {
    local old=$output/keys
    keys=$repository/target/keys
    if [[ -s $old/update.key ]]; then
        if [[ ! -e $keys ]] && mkdir -p "${keys%/*}" && cp --archive "$old" "$keys" && rm "$old/update.key"; then
            note "moved the key that signs updates from $old to $keys, because an image's folder may be published"
        else
            keys=$old
            note "the key that signs updates is in $old: keep that folder private"
        fi
    fi
    # Scripts may still name the key's old path.
    if [[ -n $key && ! -e $key && $(realpath --canonicalize-missing "$key") == "$old/update.key" ]]; then
        key='' cert=''
    fi
}

# The certificate for the image: the given one, or that of a development pair that is created on demand.
update_certificate() {
    [[ -n $cert ]] || try_out_keys
    openssl x509 -in "${cert:-$keys/update.pem}"
}

try_out_keys() {
    [[ -s $keys/update.key && -s $keys/update.pem ]] && return
    mkdir -p "$keys"
    chmod 700 "$keys"
    # Valid for a century, as a board's certificate is only replaced by an update that it has signed.
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj '/CN=bramble updates (for trying out)' \
        -set_serial 1 -days 36500 -addext 'extendedKeyUsage=emailProtection' \
        -keyout "$keys/update.key.new" -out "$keys/update.pem"
    mv "$keys/update.key.new" "$keys/update.key"
}
