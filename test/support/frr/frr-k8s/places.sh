#!/bin/sh
# places.sh SHARED SOCKETS PROGRAM…: runs a program of frr-k8s. It looks for the reloader's files and for FRR's sockets at fixed
# places. Here, and for this program alone, these are the two directories. Needs `unshare --mount` around it.
set -e
shared=$1
sockets=$2
shift 2
etc=$(mktemp -d "$shared/etc-XXXXXX")
cp -a /etc/passwd /etc/group /etc/pam.d /etc/frr "$etc"
# Otherwise Debian's vtysh puts a complaint about PAM into each answer.
echo "account sufficient pam_permit.so" >>"$etc/pam.d/frr"
mkdir "$etc/frr_reloader"
mount --bind "$etc" /etc
mount --bind "$shared" /etc/frr_reloader
mount -t tmpfs none /run
mkdir /run/frr
mount --bind "$sockets" /run/frr
exec "$@"
