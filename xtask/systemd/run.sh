#!/usr/bin/env bash
# Boots a system with a real systemd and no network, and runs checks.sh in it across a reboot. Needs root.
#
#   run.sh BINARY container   in a Docker container, which has no cgroup controllers
#   run.sh BINARY vm          in qemu, which is slow, and also checks limits and containers
#
# BINARY must be static. The system is kept in $LEVELHEAD_TOOLS/systemd for the next run.
set -euo pipefail
binary=$(readlink -f "$1")
mode=$2
here=$(dirname "$(readlink -f "$0")")
cache=${LEVELHEAD_TOOLS:-/var/tmp/levelhead-tools}/systemd
name=levelhead-systemd-$$

"$here/image.sh" "$cache" "$mode"
work=$(mktemp -d "$cache/run.XXXXXX")
clean_up() {
    [ "$mode" = vm ] || docker rm -f "$name" >/dev/null 2>&1 || true
    rm -rf "$work"
}
trap clean_up EXIT

# The files that are added to the system.
added=$work/added
units=$added/etc/systemd/system
install -D "$binary" "$added/usr/local/bin/levelhead"
install -D "$here/checks.sh" "$added/usr/local/bin/checks.sh"
install -D "$here/../../examples/django/postgres.sh" "$added/usr/local/bin/postgres.sh"
mkdir -p "$units/multi-user.target.wants" "$added/etc/docker"
cat >"$units/checks.service" <<END
[Unit]
After=systemd-logind.service systemd-user-sessions.service docker.service ssh.service
[Service]
ExecStart=/usr/local/bin/checks.sh $mode
StandardOutput=file:/dev/console
FailureAction=poweroff
END
ln -s ../checks.service "$units/multi-user.target.wants/"
masked=(getty.target serial-getty@.service console-getty.service postgresql.service postgresql@.service)
[ "$mode" = vm ] || masked+=(docker.service docker.socket containerd.service)
for unit in "${masked[@]}"; do ln -s /dev/null "$units/$unit"; done
echo '{"bridge": "none", "iptables": false, "storage-driver": "vfs"}' >"$added/etc/docker/daemon.json"

in_container() {
    local image=levelhead-test/systemd:2
    docker image inspect $image >/dev/null 2>&1 ||
        tar -cC "$cache/root" . | docker import - $image >/dev/null
    docker create --name "$name" --tty --network none --cgroupns private --cap-add SYS_ADMIN \
        --tmpfs /run -e container=docker $image \
        sh -c 'mount -t cgroup2 none /sys/fs/cgroup && exec /lib/systemd/systemd --show-status=no' >/dev/null
    docker cp "$added/." "$name:/"
    # A reboot ends the container.
    for _ in 1 2; do
        timeout 900 docker start --attach "$name" | tee "$work/boot" || true
        grep -q '^rebooting' "$work/boot" || break
    done
}

in_vm() {
    local qemu=$cache/qemu
    echo '/dev/root / ext4 defaults 0 0' >"$added/etc/fstab"
    cp -al "$cache/root" "$work/root"
    cp -a --remove-destination "$added/." "$work/root"
    mke2fs -q -t ext4 -d "$work/root" "$work/disk" 3G
    LD_LIBRARY_PATH=$qemu/usr/lib/x86_64-linux-gnu:$qemu/lib/x86_64-linux-gnu \
        QEMU_MODULE_DIR=$qemu/usr/lib/x86_64-linux-gnu/qemu \
        timeout --foreground 3600 "$qemu/usr/bin/qemu-system-x86_64" -accel tcg -m 1536 \
        -L "$qemu/usr/share/qemu" -L "$qemu/usr/share/seabios" \
        -nodefaults -display none -serial stdio -nic none -kernel "$qemu"/boot/vmlinuz-* \
        -drive "file=$work/disk,format=raw,if=none,id=disk,cache=unsafe" -device nvme,drive=disk,serial=1 \
        -append 'root=/dev/nvme0n1 rw rootwait console=ttyS0 quiet mitigations=off systemd.show_status=no
            apparmor=0 systemd.default_timeout_start_sec=600' </dev/null
}

# systemd's own progress lines are the ones with colours.
case $mode in
container) in_container ;;
vm) in_vm ;;
*) echo "usage: run.sh BINARY container|vm" ;;
esac | grep --line-buffered -av $'\e' | tee "$work/console"
grep -q '^all checks passed' "$work/console"
