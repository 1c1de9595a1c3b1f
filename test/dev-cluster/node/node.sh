#!/bin/sh
# Runs a node in its own network, mount, PID, UTS and cgroup namespaces. Killing this program kills the whole node.
#
# Environment variables:
#   NAME        of the node: node-1
#   ADDRESSES   of the node: IPv4,IPv6, or only IPv6
#   NAMESPACE   of the node's network; `ip netns` knows it
#   CGROUP      name for the node's cgroups
#   DIRECTORY   of the cluster: kubeconfigs and logs
#   PROGRAMS    directory of kubelet and kube-proxy
#   PAUSE       path of the program pause
#   IMAGES      directory of image archives: there is no registry
#   PROXY_MODE  of kube-proxy: iptables or nftables
set -eu

# Put the system's directories first, because npm adds another program named nft to the PATH.
export PATH="/usr/local/sbin:/usr/sbin:/sbin:/usr/bin:/bin:$PATH"

unified=$(test -e /sys/fs/cgroup/cgroup.controllers && echo yes || true)

# 1. On the machine: create the node's cgroups and join them.
join_cgroups() {
  if [ "$unified" ]; then
    # After a power loss, the old cgroup still delegates its controllers, so no process could join it.
    # Its last processes may still be ending.
    for _ in $(seq 100); do
      [ -d "/sys/fs/cgroup/$CGROUP" ] || break
      find "/sys/fs/cgroup/$CGROUP" -depth -type d -exec rmdir {} + 2>/dev/null || sleep 0.1
    done
    [ ! -d "/sys/fs/cgroup/$CGROUP" ] || fail "cannot remove its old cgroup" "/sys/fs/cgroup/$CGROUP"
    # Create it directly below the root, because a cgroup with processes cannot delegate controllers.
    mkdir -p "/sys/fs/cgroup/$CGROUP/first" || fail "cannot create its cgroup" /sys/fs/cgroup
    pass_controllers /sys/fs/cgroup
    enter "/sys/fs/cgroup/$CGROUP"
  else
    # Create them below this process's cgroups. Read the whole list first, because each move changes it.
    mine=$(cat /proc/self/cgroup)
    for line in $mine; do
      hierarchy=${line#*:} hierarchy=${hierarchy%%:*} path=${line#*:*:}
      [ "$hierarchy" ] || continue
      parent=/sys/fs/cgroup/${hierarchy#name=}${path%/}
      mkdir -p "$parent/$CGROUP"
      # A new cpuset has no processor and no memory.
      case $hierarchy in
        *cpuset*) for file in cpuset.cpus cpuset.mems; do cat "$parent/$file" >"$parent/$CGROUP/$file"; done ;;
      esac
      echo $$ >"$parent/$CGROUP/cgroup.procs"
    done
  fi
  exec unshare --cgroup "$0" separate
}

# Ends with a message and the state of a cgroup of version 2.
fail() {
  {
    echo "$NAME $1. It needs the machine's root cgroup, and may write to it: in a container, use --privileged --cgroupns=host."
    echo "This process is in $(cat /proc/self/cgroup). Mounted: $(grep cgroup2 /proc/mounts)"
    for file in type controllers subtree_control; do echo "$2/cgroup.$file: $(cat "$2/cgroup.$file" 2>&1)"; done
    echo "$2 has $(wc -l <"$2/cgroup.procs") processes."
  } >&2
  exit 1
}

# Unlike the shell's echo, tee prints the kernel's reason.
enter() {
  echo $$ | tee "$1/cgroup.procs" >/dev/null || fail "cannot join the cgroup $1" "$1"
}

pass_controllers() {
  # kubelet can do without the others.
  for controller in $(cat "$1/cgroup.controllers"); do echo "+$controller" | tee "$1/cgroup.subtree_control" >/dev/null || true; done
  for controller in cpu cpuset memory pids; do
    grep -qw "$controller" "$1/cgroup.subtree_control" || fail "cannot enable the cgroup controller $controller" "$1"
  done
}

# 2. In the node's cgroup namespace: create the other namespaces, and start their first process.
separate() {
  [ -z "$unified" ] || enter "/sys/fs/cgroup/$CGROUP/first"
  exec nsenter --net="/run/netns/$NAMESPACE" unshare --mount --uts --ipc --pid --fork --kill-child "$0" inside
}

# 3. Inside the node.
inside() {
  hostname "$NAME"
  mount --make-rprivate /

  # The node writes only to tmpfs, which is freed when it ends. The machine's own files are read-only.
  here=$(dirname "$0")
  mount -t tmpfs -o mode=755 node /mnt
  for kept in "$DIRECTORY" "$PROGRAMS" "$(dirname "$PAUSE")" "$IMAGES" "$here"; do
    mkdir -p "/mnt$kept"
    mount --bind "$kept" "/mnt$kept"
  done
  for own in /var/lib /var/log /run /tmp; do
    mkdir -p "/mnt$own"
    mount --rbind "/mnt$own" "$own"
  done
  mkdir -p /run/netns /run/lock /run/node
  mount --bind "$DIRECTORY/$NAME" /run/node
  mount -o remount,bind,ro /

  mount -t proc proc /proc
  mount -t sysfs sysfs /sys
  if [ "$unified" ]; then
    mount -t cgroup2 cgroup /sys/fs/cgroup
    pass_controllers /sys/fs/cgroup
  else
    mount -t tmpfs cgroup /sys/fs/cgroup
    while IFS=: read -r _ hierarchy _; do
      [ "$hierarchy" ] || continue
      mkdir "/sys/fs/cgroup/${hierarchy#name=}"
      mount -t cgroup -o "$hierarchy" cgroup "/sys/fs/cgroup/${hierarchy#name=}"
    done </proc/self/cgroup
  fi

  # kubelet would set these sysctls for the whole machine. Fake files show it the expected values, so it changes nothing.
  for setting in vm/overcommit_memory=1 kernel/panic=10 kernel/panic_on_oops=1; do
    file=/run/$(basename "${setting%=*}")
    echo "${setting#*=}" >"$file"
    mount --bind "$file" "/proc/sys/${setting%=*}"
  done
  mount --make-rshared /

  log=$DIRECTORY/$NAME
  containerd --config "$here/containerd.toml" >>"$log-containerd.log" 2>&1 &
  until ctr version >/dev/null 2>&1; do sleep 0.1; done
  for image in "$IMAGES"/*.tar; do ctr --namespace k8s.io images import "$image"; done

  # The cluster writes this file when its API server is ready.
  until [ -e /run/node/kubeconfig ]; do sleep 0.1; done
  # Before 1.27, kubelet takes the runtime's endpoint only as a flag.
  "$PROGRAMS/kubelet" --config="$here/kubelet.yaml" --kubeconfig=/run/node/kubeconfig \
    --container-runtime-endpoint=unix:///run/containerd/containerd.sock \
    --hostname-override="$NAME" --node-ip="$ADDRESSES" >>"$log-kubelet.log" 2>&1 &
  { cat "$here/kube-proxy.yaml" && echo "mode: $PROXY_MODE"; } >/run/kube-proxy.yaml
  "$PROGRAMS/kube-proxy" --config=/run/kube-proxy.yaml --hostname-override="$NAME" >>"$log-kube-proxy.log" 2>&1 &
  # As PID 1, pause reaps orphaned processes, such as containerd's shims.
  exec "$PAUSE"
}

"${1:-join_cgroups}"
