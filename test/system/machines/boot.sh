#!/bin/sh
# Usage: boot.sh DEBIAN DISK SHARED
# Runs as process 1 in new namespaces, and becomes the systemd of a machine. The machine's changes to the system in DEBIAN
# are stored in DISK. The directory SHARED appears as /shared. See https://systemd.io/CONTAINER_INTERFACE.
set -eu
debian=$1 disk=$2 shared=$3

mkdir -p "$disk/work" "$disk/root"
mount -t overlay -o "lowerdir=$debian,upperdir=$disk/changes,workdir=$disk/work" overlay "$disk/root"
cd "$disk/root"
mkdir -p shared host
mount --bind "$shared" shared

# The kernel's settings are read-only, so that the machine cannot change those of the host.
mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup

mount -t tmpfs -o mode=755 tmpfs dev
for device in null zero full random urandom tty; do cp -a "/dev/$device" dev/; done
mkdir dev/pts
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx

pivot_root . host
cd /
umount --lazy /host
exec env -i container=sundial-test /usr/bin/setpriv \
  --bounding-set=-sys_time,-sys_module,-sys_rawio,-syslog,-audit_control,-audit_read /lib/systemd/systemd
