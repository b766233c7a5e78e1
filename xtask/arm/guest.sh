# shellcheck shell=bash
# Boots an ARM server with the address $GUEST on the rig's bridge, from the packages in $CACHE.
# `cargo xtask arm` runs this in its own namespaces, in the folder that has the rig's keys.

cp -a "$CACHE/root" guest
mkdir -p guest/{proc,sys,dev,tmp,modules,run/sshd,home/deploy/.ssh}
# Each module needs those before it.
modules="virtio_ring virtio virtio_mmio failover net_failover virtio_net"
for module in $modules; do find "$CACHE/kernel" -name "$module.ko" -exec cp {} guest/modules \; ; done
cp key guest/etc/ssh/key
cp id.pub guest/home/deploy/.ssh/authorized_keys
chown -R 2000:2000 guest/home/deploy
cat >guest/etc/passwd <<END
root:*:0:0::/:/bin/sh
sshd:*:100:100::/:/bin/false
deploy:*:2000:2000::/home/deploy:/bin/sh
END
cat >guest/etc/ssh/sshd_config <<END
HostKey /etc/ssh/key
PidFile none
UsePAM no
KexAlgorithms curve25519-sha256
END
cat >guest/init <<END
#!/bin/busybox sh
/bin/busybox --install -s /bin
export PATH=/bin:/usr/bin
chmod 1777 /tmp
mount -t proc none /proc
mount -t sysfs none /sys
mount -t cgroup2 none /sys/fs/cgroup
mount -t devtmpfs none /dev
hostname arm
for module in $modules; do insmod /modules/\$module.ko; done
ip link set lo up
ip address add $GUEST/24 dev eth0
ip link set eth0 up
/usr/sbin/sshd -D -e &
wait
END
chmod +x guest/init
mke2fs -q -t ext4 -d guest disk.img 8G

ip tuntap add guest mode tap
ip link set guest master hosts up
: >console
LD_LIBRARY_PATH=$CACHE/qemu/usr/lib/x86_64-linux-gnu:$CACHE/qemu/lib/x86_64-linux-gnu \
    "$CACHE/qemu/usr/bin/qemu-system-aarch64" -M virt -cpu cortex-a53 -smp 2 -m 1024 -nodefaults \
    -display none -serial file:console -kernel "$CACHE"/kernel/boot/vmlinuz-* \
    -drive file=disk.img,format=raw,if=none,id=disk,cache=unsafe -device nvme,drive=disk,serial=1 \
    -netdev tap,id=net,ifname=guest,script=no,downscript=no -device virtio-net-device,netdev=net \
    -append 'root=/dev/nvme0n1 rw rootwait init=/init console=ttyAMA0 quiet mitigations=off cryptomgr.notests' &
timeout 180 sh -c 'until grep -q listening console; do sleep 0.5; done' || { cat console; exit 1; }
ssh -n -F ssh_config "deploy@$GUEST" uname -srm
