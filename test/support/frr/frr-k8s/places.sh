#!/bin/sh
# places.sh SHARED SOCKETS PROGRAM…: runs a program of frr-k8s. It expects the reloader's files and FRR's sockets at fixed
# paths, so the two directories are mounted there for this program alone. Run it under `unshare --mount`.
set -e
shared=$1
sockets=$2
shift 2
etc=$(mktemp -d "$shared/etc-XXXXXX")
cp -a /etc/passwd /etc/group /etc/pam.d /etc/frr "$etc"
# Otherwise Debian's vtysh adds a PAM warning to each response.
echo "account sufficient pam_permit.so" >>"$etc/pam.d/frr"
mkdir "$etc/frr_reloader"
mount --bind "$etc" /etc
mount --bind "$shared" /etc/frr_reloader
mount -t tmpfs none /run
mkdir /run/frr
mount --bind "$sockets" /run/frr
exec "$@"
