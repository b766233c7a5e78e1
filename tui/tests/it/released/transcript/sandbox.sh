#!/usr/bin/env bash
# Usage: sandbox.sh SCRIPT TRANSCRIPT CLIENT DRIVER PYTHON
# Runs a scenario as the first process of new namespaces, so that all its processes end with it. Every run has the same
# paths, ports, host name and environment, and reaches no service of this machine.
set -euo pipefail
script=$1 transcript=$2
tests=$(realpath "$(dirname "$0")/../..")
release=$(realpath "$(dirname "$script")/..")
root=$transcript/root
mkdir "$root"
mount -t tmpfs -o mode=755 tmpfs "$root"
mkdir "$root"/{bin,driver,home,run,tests,release,transcript,tmp}
touch "$root"/{bin,driver}/levelhead
mount --bind "$3" "$root/bin/levelhead"
mount --bind "$4" "$root/driver/levelhead"
mount --bind -o ro "$tests" "$root/tests"
mount --bind -o ro "$release" "$root/release"
mount --bind "$transcript" "$root/transcript"
ln -s "$5" "$root/bin/python3"
for tool in etcd etcdctl; do
    if path=$("$tests/../../../xtask/tools.sh" path $tool); then ln -s "$path" "$root/bin/"; fi
done
echo 0123456789abcdef0123456789abcdef >"$root/machine-id"
[ ! -e /etc/machine-id ] || mount --bind "$root/machine-id" /etc/machine-id
# Each run is another boot, so that the process ids in a stored state directory mean nothing.
cat /proc/sys/kernel/random/uuid >"$root/boot-id"
mount --bind "$root/boot-id" /proc/sys/kernel/random/boot_id
mount --rbind "$root" /mnt
mount -t tmpfs -o mode=755 tmpfs /run
# A driver's server adds a line to the crontab.
[ ! -d /var/spool/cron ] || mount -t tmpfs tmpfs /var/spool/cron
umask 022
hostname released
ip link set lo up
cd /mnt/run
exec env -i PATH=/mnt/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/mnt/home TMPDIR=/mnt/tmp USER=ada TZ=UTC LC_ALL=C.UTF-8 \
    LEVELHEAD_STATE_DIR=/mnt/run/state PYTHONDONTWRITEBYTECODE=1 BASH_ENV=/mnt/tests/released/transcript/steps.sh \
    bash "/mnt/release/${script#"$release"/}"
