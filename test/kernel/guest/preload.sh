# Reads programs, libraries and kernel modules into the guest's memory before a test starts.
# The guest's clock leaps while it waits for a file of the host, which would trip the tests' timeouts.
modprobe -a veth bridge bonding 8021q macvlan vrf dummy sch_netem nf_tables nft_meta_bridge
for name in node ip tc nft ping curl arping ndisc6 tcpdump bird birdc timeout sysctl unshare; do
  program=$(command -v $name) && echo "$program" && ldd "$program" | grep -o '/[^ ]*'
done | sort -u | xargs cat >/dev/null
cd node_modules && find @koromix koffi nact ip-bigint pure-rand re2js -type f \( -name '*js' -o -name '*.json' -o -name '*.node' \) -exec cat {} + >/dev/null
