#!/bin/bash
# Usage: three-servers.sh PORT PORT PORT
# Runs the installed programs from the PATH, with their data in the current directory.
set -euo pipefail
export SUNDIAL_CONFIG=$PWD/contexts.json
trap 'kill $(jobs -p); wait; cat server-*.log >&2' EXIT

id=0
for port in "$@"; do
  id=$((id + 1))
  kv_server --id=$id --port="$port" --peers="localhost:$1,localhost:$2,localhost:$3" 2>"server-$id.log" &
done
kv_client --server="localhost:$1" --timeout=120s put greeting "Hello World" >&2
kv_client --server="localhost:$2" --timeout=120s lock jobs -- kv_client --server="localhost:$3" --timeout=120s get greeting
# Every way of installing includes the package with which a server returns freed memory.
! grep -q "cannot return freed memory" server-*.log
