# Reads programs, libraries and kernel modules into the guest's memory before a test starts.
# The guest's clock leaps while it waits for a file of the host, which would trip the tests' timeouts.
modprobe -a veth bridge bonding 8021q macvlan vrf dummy sch_netem sch_ingress cls_bpf nf_tables nft_meta_bridge nft_ct nft_dup_ipv4 nft_dup_ipv6 nft_compat xt_TEE ip_vs ip_vs_rr
for name in sh env cat sleep grep modprobe node ip tc nft ping curl arping ndisc6 tcpdump bird birdc timeout sysctl unshare \
  vtysh /usr/lib/frr/zebra /usr/lib/frr/bgpd /usr/lib/frr/bfdd python3 awk sed chown date chrt mount ipvsadm; do
  program=$(command -v $name) && echo "$program" && ldd "$program" | grep -o '/[^ ]*'
done | sort -u >/run/programs
# Even a cached file is opened on the host, and a symbolic link is read there. touch copies both into the overlay's memory.
xargs touch -c </run/programs
xargs touch -ch /bin /sbin /lib /lib64 /var/run </run/programs
find /etc/ld.so.cache /etc/passwd /etc/group /etc/nsswitch.conf /etc/iproute2 -exec touch -ch {} + || true
[ ! -e /usr/lib/frr/frr-reload.py ] || python3 /usr/lib/frr/frr-reload.py --help >/dev/null
cd node_modules && find @koromix koffi nact denque ip-bigint cidr-regex pure-rand re2js yaml/dist yaml/package.json @marcbachmann -type f \( -name '*js' -o -name '*.json' -o -name '*.node' \) -exec cat {} + >/dev/null
