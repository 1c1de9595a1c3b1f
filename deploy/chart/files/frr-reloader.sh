#!/bin/sh
# Loads each new frr.conf from the speaker into FRR. It runs in a container of FRR's image, because it needs FRR's own
# frr-reload.py, with python3 and vtysh. Arguments, which have no spaces, are handed on to frr-reload.py.
#
# Speaker and reloader share a directory. The speaker writes frr.conf, then sends SIGHUP to the process in reloader.pid. The
# reloader writes the outcome into .status, and what FRR refuses into last-error. It keeps the last file that FRR has loaded as
# loaded.conf, because frr.conf may have changed during the reload. Passwords are in the .conf files alone.

cd "${SHARED_VOLUME:-/etc/frr_reloader}" || exit 1
umask 077

# FRR names single lines that it refuses. Otherwise the last line has the reason.
refused_lines() {
  grep -o 'line [0-9]*: .*' output | sed "s/\(\\\\n\)*'*\$//" | grep . || tail -n 1 output
}

show() {
  # shellcheck disable=SC2046
  vtysh $(echo "$options" | grep -o -e '--vty_socket [^ ]*') -d bgpd -c "show $1" 2>/dev/null
}

# Some versions of FRR 8 show "ebgp-multihop" with its default TTL. Unless the file has the same form, each reload removes the line
# and resets the session. This function prints that TTL if the running FRR shows it.
shown_multihop_ttl() {
  grep -q 'ebgp-multihop$' loading.conf && show 'running-config bgpd' | grep -q 'ebgp-multihop 255$' && echo 255
}

# The speaker numbers the lines of a prefix list 1, 2, 3 …, as MetalLB does. A new prefix would then change the numbers of all
# lines after it. FRR deletes these lines and adds them again, which takes seconds. Meanwhile the router loses routes that did
# not change. So this function gives each line a number that depends only on its prefix. The order of the lines has no meaning:
# all of them permit.
# The entries of an outgoing route map have the same problem, and come and go with each roll-out. They are numbered by their
# prefix list, and the two that allow the routes stay last. A map keeps MetalLB's numbers if bgpextras, which follows the routers,
# has an entry of it. The first pass over the file finds those.
# bgpd waits 5 seconds before it applies a changed list. "delay-timer 1" makes this 1 second. It comes first, because
# frr-reload.py would take it for a line of the last router, and remove it at each reload.
normalize_lines() {
  awk -v ttl="$(shown_multihop_ttl)" -v delays="$(grep -c '^ *bgp route-map delay-timer ' loading.conf)" '
    function pick_number(scope, text, limit,    i, number) {
      for (i = 1; i <= length(text); i++)
        number = (number * 31 + index("0123456789abcdef.:/ghijklmnopqrstuvwxyz", substr(text, i, 1))) % limit
      while ((scope, ++number) in taken);
      taken[scope, number]
      return number
    }
    BEGIN { if (!delays) print "bgp route-map delay-timer 1" }
    NR == FNR {
      if ($1 == "router") past_maps = 1
      if (past_maps && $1 == "route-map") in_extras[$2]
      if (!past_maps && $1 == "match") list_of[FNR - 1] = $5
      next
    }
    ttl && NF == 3 && $3 == "ebgp-multihop" { $0 = $0 " " ttl }
    $2 == "prefix-list" && $3 ~ /-(allowed-ipv[46]|(localpref|community|med|prepend)-prefixes)$/ && $6 == "permit" {
      $5 = pick_number($1 " " $3, $7, 2147483647)
    }
    $1 == "route-map" && list_of[FNR] ~ /-(allowed-ipv[46]|prefixes)$/ && $2 ~ /-out$/ && !($2 in in_extras) {
      if (list_of[FNR] ~ /-allowed-ipv4$/) $4 = 65534
      else if (list_of[FNR] ~ /-allowed-ipv6$/) $4 = 65535
      else $4 = pick_number($2, list_of[FNR], 60000)
    }
    { print }
  ' loading.conf loading.conf >numbered.conf
}

# frr-reload.py reads the whole file before it touches FRR. A file that FRR refuses changes nothing.
# It must not run after normalize_lines has failed, because it would remove the lines that an incomplete file lacks.
frr_reload() {
  # shellcheck disable=SC2086
  normalize_lines 2>output && python3 /usr/lib/frr/frr-reload.py --reload --overwrite --stdout $options numbered.conf >output 2>&1
}

# frr-reload.py sends new lines twice, and FRR 8 calls the second "neighbor … graceful-restart" an error. So it is run again, and
# succeeds if no change is left. Both runs read one copy, because the speaker may replace frr.conf in between.
reload() {
  began=$(date +%s)
  echo "Caught SIGHUP and acquired lock! Reloading FRR.."
  if cat frr.conf 2>output >loading.conf && { frr_reload || frr_reload; } && mv loading.conf loaded.conf; then
    outcome=success message="FRR reloaded successfully!"
  else
    outcome=failure message="Failed to fully apply configuration file"
  fi
  # frr-reload.py logs a long password on the next line, which N appends.
  sed -i -e "/password '\$/N" -e 's/password.*/password <retracted>/' output
  cat output
  if [ $outcome = failure ]; then refused_lines >last-error; else : >last-error; fi
  printf '%s %s' "$(date +%s)" $outcome >.status.new && mv .status.new .status
  echo "$message $(($(date +%s) - began)) seconds"
}

# Removes the PID file and the lock, unless a newer reloader has replaced them.
leave() {
  echo "Caught an exit signal.."
  if [ "$(cat reloader.pid)" = $$ ]; then rm -f reloader.pid lock; fi
  kill "$waiting" 2>/dev/null
  exit
}

options=$*
due=
waiting=
# The reload runs outside the trap: in dash and BusyBox, a trap within a trap changes the exit codes that the outer one sees.
trap 'due=yes; kill $waiting 2>/dev/null' HUP
trap leave TERM INT
echo "PID is: $$, writing to $PWD/reloader.pid"
printf %s $$ >reloader.pid
: >lock
while :; do
  # In a new Pod, bgpd may start after the speaker. Until then a reload would fail, or drop the lines for BGP.
  if [ "$due" ] && show version >/dev/null; then
    due=
    reload
    continue
  fi
  # A shell handles signals only between two commands, or during `wait`.
  sleep 10 &
  waiting=$!
  if [ "$due" ]; then sleep 1; else wait $waiting; fi
  kill $waiting 2>/dev/null
  waiting=
done
