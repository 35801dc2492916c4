#!/usr/bin/bash
# What programs do with mounts, in the guest of kernel.test.ts. A case is a function, which ends at its first failure.
# /mnt/a and /mnt/b: a real directory. /mnt/m: memfs, over connections that are cut. /tmp/kv: the store.
. /files/settings

# Has the test do something outside of the guest.
host() { [ "$(echo "$*" | nc "$SERVER" "$CONTROL_PORT")" = done ]; }
is() { [ "$1" = "$2" ] || { echo "'$1' is not '$2'"; return 1; }; }
fails() { local said; ! said=$("${@:2}" 2>&1) && [[ $said == *"$1"* ]] || { echo "${*:2}: '$said' lacks '$1'"; return 1; }; }
eventually() { until "$@" >/dev/null 2>&1; do sleep 0.2; done; }
as_user() { su user -c "$1"; }

case_writing() {
  echo one >f; is "$(cat "$B/f")" one
  echo two >f; echo three >>f; is "$(cat "$B/f")" $'two\nthree'
  sed -i s/two/2/ f; is "$(cat "$B/f")" $'2\nthree'
  touch -d '2001-02-03 04:05:06' /tmp/old; chmod 640 /tmp/old; cp -p /tmp/old copy
  is "$(stat -c '%a %Y' "$B/copy")" "640 981173106"
  cp /usr/bin/bash large; cmp /usr/bin/bash "$B/large"
  dd if=/usr/bin/bash of=synced bs=64k count=3 conv=fsync 2>/dev/null; is "$(stat -c %s "$B/synced")" 196608
  ln -s f soft; ln f hard; rm f; is "$(readlink "$B/soft") $(head -n 1 "$B/hard")" "f 2"
  fails "not permitted" mkfifo pipe
}

case_handles_follow_renames() {
  echo A >tmp; mv tmp a; echo B >tmp; echo C >>a
  is "$(cat "$B/a" "$B/tmp")" $'A\nC\nB'
  local id; id=$(stat -c %i a)
  exec 4>>a; mv "$B/a" "$B/log"; echo D >&4; exec 4>&-
  is "$(cat "$B/log") $(stat -c %i "$B/log")" $'A\nC\nD '"$id"
  mkdir d; (cd d; mv "$B/d" "$B/e"; echo in >f); is "$(cat "$B/e/f")" in
}

case_removed_and_replaced_files() {
  echo old >f; exec 4<f; rm f; is "$(cat <&4)" old; exec 4<&-
  cp /usr/bin/bash f; exec 4<"$B/f"; echo new >tmp; mv tmp f
  fails Stale cat <&4
}

case_listing_while_removing() {
  host fill "$1"
  is "$(ls -a many | head -n 2 | xargs) $(ls -l "$B/many" | wc -l)" ". .. 401"
  rm -r many
}

case_users() {
  chmod 777 .; echo secret >own; chmod 600 own
  fails denied as_user "cat own"
  fails "not permitted" as_user "chmod 666 own"
  as_user "umask 222; echo mine >theirs"; is "$(stat -c '%u %a' "$B/theirs") $(cat theirs)" "1000 444 mine"
}

case_git() {
  git init -q -b main --template= .; echo text >f; git add f
  git -c user.name=a -c user.email=a@example.org -c maintenance.auto=false commit -qm first
  is "$(git -C "$B" show HEAD:f)" text
}

case_killed_server() {
  mkdir -p d/e; exec 4>d/e/log; echo before >&4; sync; mv d moved; cd moved/e
  host restart-nfs
  echo after >&4; exec 4>&-; is "$(cat log "$B/moved/e/log" | xargs)" "before after before after"
}

case_cut_connections() {
  nfs_mount /mnt/m "$CUT_PORT"; cd /mnt/m; is "$(cat busy)" later
  mkdir cut-mkdir; (set -C; echo text >cut-create); mv cut-create cut-rename; ln cut-rename cut-rm; rm cut-rm
  is "$(ls | xargs) $(cat cut-rename)" "busy cut-mkdir cut-rename text"
}

case_overlay_without_root() {
  nfs_mount /mnt/overlay-a "$OVERLAY_PORT"
  nfs_mount /mnt/overlay-b "$OVERLAY_PORT"
  as_user "/files/programs.sh /mnt/overlay-a /mnt/overlay-b"
}

case_memfs() {
  nfs_mount /mnt/memfs-a "$MEMFS_PORT"
  nfs_mount /mnt/memfs-b "$MEMFS_PORT"
  /files/programs.sh /mnt/memfs-a /mnt/memfs-b
}

case_read_only_export_fails_in_open() {
  echo text >f
  nfs_mount /mnt/read-only "$READ_ONLY_PORT"
  fails denied eval "echo more >>/mnt/read-only/$1/f"
}

case_every_status_reaches_the_program() {
  nfs_mount /mnt/failing "$FAILING_PORT"
  cd /mnt/failing
  # Each of these programs prints one line for each path that fails.
  all_fail() { is "$("${@:2}" "${ERROR_CODES[@]/%//$1}" 2>&1 >/dev/null | wc -l) $1" "${#ERROR_CODES[@]} $1"; }
  all_fail list dir -f
  all_fail read cat
  for path in "${ERROR_CODES[@]/%//write}" "${ERROR_CODES[@]/%//sync}"; do
    # Two separate pages make the client send COMMIT, instead of one synchronous WRITE.
    fails dd: eval "{ echo text; dd if=/dev/zero bs=4k seek=2 count=1 conv=notrunc,fsync; } 1<>$path"
  done
}

case_uncaught_exception_unmounts() {
  mkdir /tmp/point
  fails "mount failure: undefined" node -e '
    const { blockingFs, fromPromises, mountNfs } = require("/files/nfs.cjs");
    fromPromises(blockingFs, "/etc").then((files) => mountNfs(files, "/tmp/point")).then(({ failure }) => {
      throw new Error(`mount failure: ${failure}`);
    });'
  is "$(grep -c /tmp/point /proc/mounts || true)" 0
}

# Starts kv_client mount, as $mounter.
mount_store() {
  : >/tmp/said
  node /files/bin/kv_client --server="$SERVERS" --timeout=60s mount /tmp/kv --prefix=app/ --mode=444 >/tmp/said 2>&1 &
  mounter=$!
  until grep -q "mounted on /tmp/kv" /tmp/said; do kill -0 $mounter || { cat /tmp/said; return 1; }; sleep 0.5; done
}

case_outdated_value_stays_open() {
  mkdir /tmp/kv; mount_store; host put app/open old
  local port; port=$(sed -n 's|.* /tmp/kv .*,port=\([0-9]*\).*|\1|p' /proc/mounts)
  SERVER=127.0.0.1 nfs_mount /mnt/cached "$port" ,actimeo=1
  exec 4</tmp/kv/open 5</mnt/cached/open; host put app/open new
  is "$(cat /tmp/kv/open)" new; eventually grep -q new /mnt/cached/open
  # /dev/fd walks a path to the open file, as fstat does in some versions of glibc.
  is "$(cat /dev/fd/4 /dev/fd/5) $(cat <&4) $(cat <&5)" "oldold old old"; exec 4<&- 5<&-
  host delete app/open; umount /mnt/cached; kill $mounter; wait $mounter; rmdir /tmp/kv
}

case_store() {
  mkdir /tmp/kv; mount_store; cd /tmp/kv
  is "$(cat db/host) $(grep -r 5432 db) $(stat -c '%s %A' db/port)" "alpha db/port:5432 4 -r--r--r--"
  is "$(ls -A | xargs) $(cat both/%value both/inner %/lead) $(ls -l many | wc -l)" "% both db large many 123 51"
  is "$(as_user 'cat db/host')" alpha
  fails Read-only touch new; fails Read-only rm db/host; fails Read-only tee db/host </dev/null

  fails "No such" cat db/new; host put app/db/new 1; is "$(cat db/new)" 1
  host put app/db/new 2; cp db/new /tmp/copy; is "$(cat /tmp/copy)" 2
  host put app/db/host beta; is "$(cat db/host) $(cat ".at/$REVISION/db/host")" "beta alpha"
  fails "-alpha" diff -r ".at/$REVISION/db" db
  host delete app/db/new; fails "No such" cat db/new; eventually eval '[ "$(ls db | xargs)" = "host port" ]'

  exec 4<large; first=$(dd bs=4k count=1 <&4 2>/dev/null); host replace-large; echo 3 >/proc/sys/vm/drop_caches
  is "$(head -c 1 large)" b
  host kill-leader; is "$(cat db/port)" 5432
  # bash looks at its directory when it searches a program, and would wait whenever the mount does.
  cd /; kill -9 $mounter; wait $mounter || true; mount_store
  is "$(grep -c /tmp/kv /proc/mounts) ${#first} $(tr -cd a <&4 | wc -c)" "1 4096 595904"; exec 4<&-

  host lose-majority; cat /tmp/kv/db/port >/tmp/waited &
  sleep 2; kill -0 $!; host regain-majority; wait $!; is "$(cat /tmp/waited)" 5432
  exec 4</tmp/kv/db/port; host lose-majority; sleep 2; kill $mounter; wait $mounter; is "$(grep -c /tmp/kv /proc/mounts || true)" 0
}

for name in $(compgen -A function case_); do
  mkdir "/mnt/a/$name"; B=/mnt/b/$name; began=$SECONDS
  (set -eE; trap 'echo "line $LINENO: $BASH_COMMAND"' ERR; cd "/mnt/a/$name"; "$name" "$name")
  echo "$name: exit code $?, $((SECONDS - began)) s"
done
