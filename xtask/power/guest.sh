#!/usr/bin/env bash
# Builds a small SSH server for qemu in the current directory, from Debian's kernel and this machine's
# busybox and OpenSSH. It writes vmlinuz, initrd, disk.img and the key `id`.
#
# Usage: guest.sh LEVELHEAD
set -euo pipefail
levelhead=$1

package=$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends: linux-image/ { print $2; exit }')
apt-get download -qq "$package" 2>/dev/null
dpkg-deb -x linux-image-*.deb kernel
cp kernel/boot/vmlinuz-* vmlinuz

mkdir -p ram/{bin,dev,modules,root}
cp /bin/busybox ram/bin
modules="virtio_ring virtio virtio_pci_modern_dev virtio_pci_legacy_dev virtio_pci virtio_blk failover net_failover virtio_net"
for module in $modules; do
    find kernel -name "$module.ko*" -exec cp {} ram/modules \;
done
cat >ram/init <<EOF
#!/bin/busybox sh
for module in $modules; do /bin/busybox insmod /modules/\$module.ko*; done
/bin/busybox mount -t devtmpfs none /dev
/bin/busybox mount -t ext4 /dev/vda /root
exec /bin/busybox switch_root /root /boot.sh
EOF
chmod +x ram/init
(cd ram && find . | busybox cpio -o -H newc) >initrd 2>/dev/null

mkdir -p root/{bin,dev,etc,proc,root/.ssh,run,sys,tmp}
cp /bin/busybox root/bin
for applet in $(busybox --list | grep -vx 'busybox\|crontab'); do
    ln -s busybox "root/bin/$applet"
done
programs=(/usr/sbin/sshd /usr/bin/ssh /usr/bin/ssh-keygen)
mapfile -t -O 3 programs < <(find /usr/lib/openssh -name 'sshd-*')
{
    printf '%s\n' "${programs[@]}"
    { ldd "${programs[@]}" "$levelhead" 2>/dev/null || true; } | grep -o '/[^ :]*\.so[^ :]*'
} | sort -u | xargs cp -L --parents -t root

for key in id root/etc/key; do ssh-keygen -q -t ed25519 -N '' -f "$key"; done
cp id.pub root/root/.ssh/authorized_keys
printf '%s\n' root:x:0:0::/root:/bin/sh sshd:x:99:99::/run/sshd:/bin/false >root/etc/passwd
echo root:x:0: >root/etc/group

# Like cron's own, this crontab is replaced durably.
cat >root/bin/crontab <<'EOF'
#!/bin/sh
[ "$1" != -l ] || exec cat /etc/crontab
cat >/etc/crontab.new && sync /etc/crontab.new && mv /etc/crontab.new /etc/crontab && sync /etc
EOF
touch root/etc/crontab
cat >root/boot.sh <<'EOF'
#!/bin/sh
export PATH=/usr/bin:/usr/sbin:/bin HOME=/root
mount -t proc none /proc
mount -t sysfs none /sys
mount -t devtmpfs none /dev
mount -t tmpfs none /run
mkdir /dev/pts /dev/shm /run/sshd
mount -t devpts none /dev/pts
hostname guest
ip link set lo up
ip address add 10.0.2.15/24 dev eth0
ip link set eth0 up
/usr/sbin/sshd -f /dev/null -h /etc/key -p 2222 -o StrictModes=no -o KexAlgorithms=curve25519-sha256
cd && sed -n 's/^@reboot //p' /etc/crontab | sed 's,>/dev/null,>boot.log,' | sh
while true; do sleep 3600; done
EOF
chmod +x root/bin/crontab root/boot.sh

mke2fs -q -t ext4 -d root disk.img 6G >/dev/null
rm -r kernel ram linux-image-*.deb
