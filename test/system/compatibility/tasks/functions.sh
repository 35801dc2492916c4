# The functions that tasks.sh uses. They print only what is the same in every run.

# Repeats a command until it succeeds, for at most two minutes.
until_ok() {
  local end=$((SECONDS + 120))
  until "$@" >/dev/null 2>&1; do
    ((SECONDS < end)) || return 1
    sleep 0.1
  done
}

# Hides the ids of leases, which also end the names of lock keys on etcd.
without_ids() {
  sed -E 's/[0-9a-f]{16}/0/g; s/"[^" ]+ pid [0-9]+"/"HOST pid 0"/'
}

# serve PORT FLAGS… starts a server with the HTTP API at PORT + 100, and waits until it is ready.
serve() {
  local port=$1
  shift
  # Debian's etcd is unsafe.
  if [ "$1" = --engine=etcd ]; then
    set -- "$@" --etcd-accept-unsafe-version
  fi
  kv_server --port="$port" --http=$((port + 100)) --http-data "$@" >>"servers.log" 2>&1 &
  until_ok curl -sf "localhost:$((port + 100))/readyz"
}

# start_etcd PORT starts etcd, and waits until it is healthy. run-tasks.ts defines exec_etcd.
start_etcd() {
  local url=http://127.0.0.1:$1 peer=http://127.0.0.1:$(($1 + 1))
  exec_etcd "etcd-$1" "$url" "$peer" >>etcd.log 2>&1 &
  until_ok etcdctl --endpoints="$url" endpoint health
}

# start_store PORT starts an empty store on the engine under test.
start_store() {
  if [ "$ENGINE" = native ]; then
    serve "$1" --id=1 --data-dir="data-$1" --request-timeout-ms=30000
  else
    start_etcd $(($1 + 200)) && serve "$1" --engine=etcd --etcd="127.0.0.1:$(($1 + 200))" --request-timeout-ms=30000
  fi
}

# http METHOD PATH CURL-FLAGS… prints a response's status, the headers that programs read, and its body.
http() {
  curl -s -X "$1" -D headers.txt -o body.txt "${@:3}" "localhost:9101$2"
  tr -d '\r' <headers.txt | grep -iE '^(HTTP/|content-type|etag|sundial-|retry-after|allow|location)' | without_ids
  if grep -qi '^content-type:.*json' headers.txt; then stable <body.txt; else cat body.txt; fi
}

# Replaces the JSON fields that are random, depend on the time or are meant for people with their types.
stable() {
  jq -c 'walk(if type == "object" then with_entries(
    if .key | IN("id", "url", "cursor", "position", "leftMs", "validMs", "elapsedMs", "title", "detail", "message", "time")
    then .value |= type else . end) else . end)'
}

# Replaces every value in a JSON document with its type.
shape() {
  jq -c 'walk(if type == "object" or type == "array" then . else type end)'
}

# Prints every file of a directory, hidden files included, with its mode and its contents.
files() {
  find "$1" -type f | sort | while read -r file; do
    echo "$file $(stat -c %a "$file")"
    cat "$file"
    echo
  done
}

# Prints the options in a help text as one JSON object. The value of an option is its default, if that is a single value.
options() {
  jq -Rsc '[splits("\n(?=  -|\\S)") | select(startswith("  -")) | gsub("\\s+"; " ")
    | (capture("default: (?<value>[^ ,)]+)[,)]").value // null) as $default
    | capture("^ (?<flags>(-\\w, )?--[\\w-]+)").flags | splits(", ") | {(.): $default}] | add'
}

# Prints the metrics of a server as one JSON object, with the type and the labels of each.
metrics() {
  curl -s localhost:9101/metrics | jq -Rsc 'split("\n")
    | (map(capture("^# TYPE (?<key>\\S+) (?<value>\\S+)")) | from_entries)
    + (map(select(test("^sundial_alarm|_bucket")) | sub(" .*"; "") | sub("procedure=\"\\w+\",?"; "") | {(.): true}) | add)
    + (map(capture("^(?<name>\\w+)\\{(?<labels>.*)\\}") | {(.name + " labels"): [.labels | scan("(\\w+)=")[]]}) | add)'
}

# make_files DIRECTORY COUNT
make_files() {
  mkdir "$1"
  for number in $(seq "$2"); do printf 'value %s' "$number" >"$1/k$number"; done
}
