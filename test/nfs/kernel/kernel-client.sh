#!/bin/bash
# Runs a script in a virtual machine whose Linux kernel has mounted an NFS server of this machine.
# Needs no KVM and no NFS in the host's kernel. Debian on x86-64, with qemu-system-x86, cpio and iproute2.
#
#   kernel-client.sh --prepare                          once, where apt works: unpacks a kernel and busybox into the cache
#   kernel-client.sh PORT GUEST_SCRIPT                  in a network namespace that has no default route
#
# The server listens on 127.0.0.1 of that namespace; the guest reaches that address as $SERVER.
# The script runs as root, by its #! line, with the export on /mnt/a and /mnt/b. The two mounts share no cached data,
# attributes or names, as with two machines (but one connection).
# `nfs_mount DIR PORT [,OPTION]` makes further ones. With PORT 0, nothing is mounted.
# Prints what the script prints. Exit code: the script's; 124 if time ran out; 125 if it could not be started.
#
#   KC_PROGRAMS  programs of the host, copied with their libraries and put on the PATH, such as "bash cp sed git flock".
#                Use them from #!/usr/bin/bash: busybox's sh prefers its own commands to those on the PATH
#   KC_FILES     a directory of the host, copied to /files
#   KC_TIMEOUT   seconds                                                 300
set -euo pipefail

cache=${XDG_CACHE_HOME:-$HOME/.cache}/kernel-client
fail() { echo "kernel-client: $*" >&2; exit 125; }
need() { for program; do command -v "$program" >/dev/null || fail "$program is not installed"; done; }
archive() { (cd "$1" && find . | cpio --quiet -o -H newc -R 0:0); }

work=$(mktemp -d)
qemu=
trap '[ -z "$qemu" ] || kill "$qemu" 2>/dev/null || true; rm -rf "$work"' EXIT
trap 'exit 125' INT TERM

# Copies a module after those that it depends on, and notes the order. One that is built into the kernel has no file.
add_module() {
  local file dependency
  file=$(find "$work/kernel" -name "$1.ko" -o -name "$1.ko.xz" -o -name "${1//_/-}.ko" -o -name "${1//_/-}.ko.xz")
  if [ -z "$file" ] || [ -e "$work/base/modules/$1.ko" ]; then return; fi
  case $file in *.xz) xz -dc "$file" ;; *) cat "$file" ;; esac >"$work/base/modules/$1.ko"
  for dependency in $(tr '\0' '\n' <"$work/base/modules/$1.ko" | sed -n 's/^depends=//p' | tr ',-' ' _'); do
    add_module "$dependency"
  done
  # Without type information and signature, a module loads much faster under emulation.
  if command -v objcopy >/dev/null; then objcopy -R .BTF "$work/base/modules/$1.ko"; fi
  echo "$1" >>"$work/base/modules/order"
}

prepare() {
  need apt-get dpkg-deb cpio
  local package
  package=$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends: linux-image/ { print $2 }')
  [ -n "$package" ] || fail "apt knows no kernel: run apt-get update"
  (cd "$work" && apt-get -qq -o DPkg::Lock::Timeout=600 download "$package" busybox-static 2>apt.log) ||
    fail "cannot download $package and busybox-static: $(cat "$work/apt.log")"
  dpkg-deb -x "$work"/linux-image*.deb "$work/kernel"
  dpkg-deb -x "$work"/busybox-static*.deb "$work/busybox"
  mkdir -p "$cache" "$work"/base/{bin,dev,etc,modules,proc,sys,tmp,usr/bin}
  cp "$(find "$work/busybox" -type f -name busybox -path '*bin/*')" "$work/base/bin/"
  for applet in $("$work/base/bin/busybox" --list); do [ "$applet" = busybox ] || ln -s busybox "$work/base/bin/$applet"; done
  for module in virtio_pci virtio_net nfsv3; do add_module $module; done
  cp "$work"/kernel/boot/vmlinuz-* "$cache/vmlinuz"
  archive "$work/base" >"$cache/base.cpio.new"
  mv "$cache/base.cpio.new" "$cache/base.cpio"
  echo "kernel-client: $package is ready in $cache" >&2
}

if [ "${1:-}" = --prepare ]; then prepare; exit; fi
[ $# = 2 ] || fail "usage: kernel-client.sh PORT GUEST_SCRIPT, or kernel-client.sh --prepare"
need qemu-system-x86_64 cpio ip timeout

# The guest reaches whatever qemu reaches, so qemu must reach nothing.
[ -n "$(ip netns identify 2>/dev/null)" ] || [ -z "$(ip -o link show up | grep -v LOOPBACK)" ] ||
  fail "run me in a network namespace of your own: ip netns add NAME; ip -n NAME link set lo up; ip netns exec NAME ..."
routes=$(ip -4 route show table all 2>/dev/null || true; ip -6 route show table all 2>/dev/null || true)
! grep -q '^default' <<<"$routes" || fail "this network namespace has a default route"
grep -q '^local 127' <<<"$routes" || fail "loopback is down: ip link set lo up"

[ -f "$2" ] || fail "there is no file $2"
[ -f "$cache/base.cpio" ] || fail "the cache is empty: run kernel-client.sh --prepare first, outside the namespace"

root=$work/root
mkdir -p "$root"/{bin,etc,usr/bin}
install -m 755 "$2" "$root/script"
[ -z "${KC_FILES:-}" ] || { cp -r "$KC_FILES" "$root/files"; chmod 755 "$root/files"; }
for program in ${KC_PROGRAMS:-}; do
  path=$(type -P "$program") || fail "$program is not installed"
  # A program keeps its path, because it may locate its libraries relative to itself.
  path=$(realpath "$path")
  [ "$path" = "/usr/bin/$program" ] || ln -s "$path" "$root/usr/bin/$program"
  echo "$path"
  ldd "$path" 2>/dev/null | grep -o '/[^ ]*' || true
done | sort -u | xargs -r cp -L --parents -t "$root" || fail "cannot copy KC_PROGRAMS"
# The loader needs its cache to find libraries outside the standard directories.
cp /etc/ld.so.cache "$root/etc"
printf 'root:x:0:0::/tmp:/bin/sh\nuser:x:1000:1000::/tmp:/bin/sh\n' >"$root/etc/passwd"
printf 'root:x:0:\nuser:x:1000:\n' >"$root/etc/group"
printf 'export %s=%q\n' SERVER 10.0.2.2 PORT "$1" PATH /usr/bin:/bin HOME /tmp >"$root/etc/settings"

# There is no mount.nfs: the kernel speaks MOUNT itself, once it is told the address, the ports and the transports.
cat >"$root/bin/nfs_mount" <<'END'
#!/bin/sh
mkdir -p "$1" &&
  mount -t nfs -o "nosharecache,vers=3,tcp,addr=$SERVER,port=$2,mountport=$2,nolock,lookupcache=positive$3" "$SERVER:/" "$1"
END

# Serial ports: 0 has the kernel's messages, 1 the script's output, 2 its exit code.
cat >"$root/init" <<'END'
#!/bin/sh
. /etc/settings
mount -t proc proc /proc; mount -t sysfs sysfs /sys; mount -t devtmpfs dev /dev
ln -s /proc/self/fd /dev/fd; chmod 755 /; chmod 1777 /tmp
for module in $(cat /modules/order); do insmod "/modules/$module.ko"; done
ip link set lo up; ip addr add 10.0.2.15/24 dev eth0; ip link set eth0 up
exec 3>/dev/ttyS1; stty -F /dev/ttyS1 raw
if [ $PORT = 0 ] || { nfs_mount /mnt/a $PORT && nfs_mount /mnt/b $PORT; } >&3 2>&3; then
  mkfifo /output; cat /output >&3 & # a pipe, so that programs see no terminal
  /script </dev/null >/output 2>&1 3>&-
  code=$?
  for _ in $(seq 30); do kill -0 $! 2>/dev/null || break; sleep 0.1; done # its background jobs may keep the pipe open
else
  code=125
fi
stty -F /dev/ttyS1 raw # waits until all output has left
echo $code >/dev/ttyS2; stty -F /dev/ttyS2 raw
echo b >/proc/sysrq-trigger # at once: an orderly end would wait for a server that may be gone
END
chmod 755 "$root/init" "$root/bin/nfs_mount"
{ cat "$cache/base.cpio"; archive "$root"; } >"$work/initramfs"

console=$work/console
timeout "${KC_TIMEOUT:-300}" qemu-system-x86_64 -accel tcg -m 1024 -nodefaults -no-user-config -display none -no-reboot \
  -kernel "$cache/vmlinuz" -initrd "$work/initramfs" \
  -append "console=ttyS0 loglevel=6 panic=-1 mitigations=off cryptomgr.notests no_timer_check ipv6.disable=1" \
  -netdev user,id=net,ipv6=off -device virtio-net-pci,netdev=net,romfile= \
  -serial "file:$console" -serial stdio -serial "file:$work/code" </dev/null &
qemu=$!
status=0
wait $qemu || status=$?
qemu=

code=$(tr -dc 0-9 <"$work/code" 2>/dev/null || true)
if [ -n "$code" ]; then exit "$code"; fi
tail -n 20 "$console" >&2 || true
if [ $status = 124 ]; then echo "kernel-client: no end after ${KC_TIMEOUT:-300} s" >&2; exit 124; fi
fail "the guest ended without an exit code"
