/** One command line of `kv_client` for each thing that it does, and for each way in which it ends. */
const LINES = `
move-leader 1
put mykey --wait=60s Hello
put mykey --wait=60s --output=json again
put mykey --if-absent new
put mykey --if-revision=2 third --no-wait
put mykey --if-revision=2 fourth
put --hex 00ff 68657861 --no-wait
put other/1 one --no-wait
put other/2 two --no-wait --output=json
get mykey
get mykey --revision=1
get mykey --revision=99
get mykey --metadata
get mykey --output=json
get mykey --raw --serializable
get --hex 00ff
get none
del other/1
del other/1
del mykey --if-revision=1
del other/2 --output=json
put other/3 three --no-wait
range
range --output=json
range --hex
range --prefix=other/
range --prefix=other/ --revision=6 --keys-only
range a z --limit=1
du
du other/ --depth=0
du o --separator=h --depth=2 --output=json
snapshot save backup.sundial
snapshot status backup.sundial
snapshot status backup.sundial --output=json
snapshot status nothing
status
status --output=json
clients --output=json
member add localhost:9004 --learner
member list
member list --output=json
member update 4 localhost:9005
member promote 9
member remove 4
move-leader 2
move-leader 9
bench put --total=10 --clients=2
incr shop/stock
incr shop/stock 4 --output=json
incr mykey
txn sale.txt
txn sale.txt
txn sale.txt --output=json
txn nothing
ls shop/
ls shop/ --recursive --output=json
ls shop --separator=o
count --prefix=shop/
count shop/a shop/sp --output=json
range --prefix=shop/ --reverse --limit=2
range --prefix=shop/ --output=table
watch shop/seat --from=1 -- false
del --prefix shop/sold/
del --range shop/a shop/sp --output=json
del shop/a shop/z
lock jobs -- printenv SUNDIAL_TICKET SUNDIAL_PLACE
lock jobs --ttl=1m --wait=0 -- false
lease list
lease grant 1h
lease grant 1h --output=json
lease keys 0123456789abcdef
lease renew 0123456789abcdef
lease revoke 0123456789abcdef
put web/1 here --ttl=1h --no-wait
put web/2 here --lease=0123456789abcdef
compact 5
compact 6 --output=json
compact 999
count --revision=1
settings quota=20GiB history-age=24h --output=json
settings --output=json
settings colour=blue
access list
access list --output=json
access uri-users
access test user:alice write shop/ --group=ops
cert ca
cert ca
cert server localhost
cert client alice --group=ops --output=json
put cfg/a one --no-wait
put cfg/a two --no-wait
put web/1 there --keep-ttl --no-wait
put cfg/kept new --keep-ttl --no-wait
put cfg/kept new --no-wait
incr hits --ttl=1h
ttl cfg/a
ttl none
get cfg/a cfg/kept
history cfg/a
history cfg/a --limit=1 --output=json
diff cfg/a
cp cfg/a cfg/b
cp cfg/a cfg/b --if-absent
mv cfg/b cfg/c
cp --prefix cfg/ copy/
ls -l cfg/
export --prefix=cfg/ cfg.jsonl
import cfg.jsonl --add-prefix=again/ --dry-run
import cfg.jsonl --add-prefix=again/
del --prefix again/ --dry-run
whoami --output=json
elect boss me -- true
put cfg/a three --if-exists --no-wait
put cfg/none three --if-exists
incr none --if-exists
export --prefix=cfg/
export --prefix=cfg/ --plain --exclude=kept
export --prefix=cfg/ --dir=tree
import tree --prefix=tree/ --trim-newline --exclude=kept
import cfg.jsonl --strip-prefix=cfg/ --add-prefix=tree/ --delete-others
import cfg.jsonl --delete-others --output=json
cp cfg/a archive/
cp --prefix cfg/ batch/ --batches
mv --prefix batch/ moved/ --dry-run
rollback mykey --to=7 --dry-run
rollback --prefix=copy/ --to=7
rollback --undo=7
rollback --prefix=cfg/ --to=1
del --prefix archive/ --with-locks
get cfg/a --prefer-nearest
settings preferred-leaders=1,2,3
log --prefix=cfg/
log cfg/a --limit=2 --output=json
log --since=7 --until=9 --with-locks
log --user=nobody
get mykey --at=7
get cfg/a --at=2000-01-01T00:00:00Z
put app/a one --no-wait
put app/b two --no-wait
lock app/job -- true
range --prefix=app/ --without-locks
count --prefix=app/ --without-locks
ls app/ --exclude=b --without-locks
export --prefix=app/ --without-locks --exclude-optional=none --strict app.jsonl
export --prefix=none/ --strict
import app.jsonl --dry-run --exit-code
put app/a changed --no-wait
import app.jsonl --dry-run --diff --exit-code
import app.jsonl --strict --delete-others --output=json
rollback --prefix=app/ --to=7 --dry-run --diff
export --prefix=app/a --plain one.json
import --format=json one.json --add-prefix=document/ --dry-run --diff
import --format=yaml one.json --add-prefix=document/ --dry-run --diff
import --format=env one.json
del --prefix app/ --without-locks
snapshot save latest.sundial --without-history
export --from-backup=latest.sundial --prefix=cfg/
export --prefix=cfg/ --from-backup=nothing
snapshot backup backups --keep=1 --metrics-file=backup.prom
settings time-and-author=on
lock cron --wait=0 --min-hold=10ms --leave-background -- true
lock pool --limit=2 -- true
diff --prefix app/ 7 --without-locks
import --format=json one.json --add-prefix=document/
export --prefix=document/ --format=yaml
export --prefix=document/ --format=env
import --format=json one.json --add-prefix=document/ --dry-run --exit-code
run --env document/ -- printenv VALUE
lock named --value=ann -- true
status --check --output=json
put mykey
put mykey value --if-revision=x
frobnicate
get mykey --server=localhost:9099 --timeout=300ms
`;

export const COMMANDS: readonly (readonly string[])[] = LINES.trim()
  .split("\n")
  .map((line) => line.split(" "));
