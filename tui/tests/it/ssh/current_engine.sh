#!/bin/sh
# current_engine.sh ROOT DIR true|false runs the Docker Engine of the root directory ROOT, with or without
# the containerd image store. Its files and its socket are in DIR. Start it in new mount and PID namespaces.
set -eu
root=$1 dir=$2
mkdir -p "$dir/root" "$dir/config/cli-plugins"
printf '{"features": {"containerd-snapshotter": %s}}' "$3" >"$dir/daemon.json"
libraries=$root/usr/lib/$(uname -m)-linux-gnu
loader=$(echo "$libraries"/ld-linux-*)
plugin=$dir/config/cli-plugins/docker-buildx
printf '#!/bin/sh\nexec %s --library-path %s %s "$@"\n' "$loader" "$libraries" \
    "$root/usr/libexec/docker/cli-plugins/docker-buildx" >"$plugin"
chmod +x "$plugin"
mount --bind "$root" "$dir/root"
cd "$dir/root"
for name in dev proc sys; do mount --rbind "/$name" "$name"; done
for name in etc run tmp var; do mount -t tmpfs none "$name"; done
touch etc/hosts etc/resolv.conf
ln -s /run var/run
mkdir run/engine
mount --bind "$dir" run/engine
export PATH=/usr/sbin:/usr/bin
pivot_root . old
busybox umount -l /old
exec dockerd --config-file /run/engine/daemon.json --data-root /run/engine/data -H unix:///run/engine/d.sock \
    --iptables=false --ip6tables=false --bip 10.88.0.1/24
