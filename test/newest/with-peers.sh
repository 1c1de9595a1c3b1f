#!/bin/bash
# with-peers.sh COMMAND…: runs a command with the peers of Debian's testing suite in place of the installed ones.
# They are laid over /usr in a mount namespace, so nothing on the machine changes. Run it as root on Debian.
set -euo pipefail

# The installed iptables, nft and openssl would not work with the libraries that the others bring.
peers=(frr frr-pythontools bird3 gobgpd openbgpd prometheus redis-server dnsmasq-base containerd runc iptables nftables openssl)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/troupe/newest

# apt has a state of its own, in which nothing is installed. So it also downloads the libraries that the peers need.
run_apt() {
  apt-get -qq -o APT::Sandbox::User=root -o Acquire::Languages=none -o Dir::Cache="$cache" \
    -o Dir::State::lists="$cache/lists" -o Dir::State::status=/dev/null \
    -o Dir::Etc::SourceList="$cache/sources.list" -o Dir::Etc::SourceParts=- "$@"
}

unpack_peers() {
  # shellcheck disable=SC2016
  mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' | grep -m 1 '/debian/$')
  rm -rf "$cache"
  mkdir -p "$cache/lists/partial" "$cache/archives/partial" "$cache/root"
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror testing main" >"$cache/sources.list"
  run_apt update
  run_apt install --yes --download-only --no-install-recommends "${peers[@]}"
  for package in "$cache"/archives/*.deb; do dpkg-deb --extract "$package" "$cache/root"; done
  for peer in "${peers[@]}"; do dpkg-deb --show "$cache/archives/$peer"_*.deb; done >"$cache/versions.new"
  mv "$cache/versions.new" "$cache/versions"
}

# What was unpacked in the last twelve hours is new enough.
[ -n "$(find "$cache/versions" -mmin -720 -newer "$0" 2>/dev/null)" ] || unpack_peers
cat "$cache/versions" >&2

export TROUPE_TEST_NEWEST=1
# shellcheck disable=SC2016
exec unshare --mount sh -ec 'mount -t overlay -o "lowerdir=$0:/usr" newest /usr; exec "$@"' "$cache/root/usr" "$@"
