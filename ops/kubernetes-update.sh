#!/bin/sh
# Replaces the pods of kubernetes.yaml one at a time, so that they run what the StatefulSet says now.
# Each is evicted, which the API server refuses while another one is not ready. Usage: kubernetes-update.sh [NAMESPACE]
set -eu
namespace=${1:-default}
k() { kubectl --namespace="$namespace" "$@"; }
field() { k get pod "$1" --ignore-not-found --output="jsonpath={$2}"; }
is_ready() { [ "$(field "$1" '.status.conditions[?(@.type=="Ready")].status')" = True ]; }

# Those that are not ready come first: the others could not go before them.
broken='' working=''
for pod in $(k get pods --selector=app=sundial --output='jsonpath={.items[*].metadata.name}'); do
  if is_ready "$pod"; then working="$working $pod"; else broken="$broken $pod"; fi
done

for pod in $broken $working; do
  before=$(field "$pod" .metadata.uid)
  echo "replacing $pod"
  until echo '{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":"'"$pod"'"}}' |
    k create --raw="/api/v1/namespaces/$namespace/pods/$pod/eviction" --filename=- >/dev/null; do
    sleep 2
  done
  while [ "$(field "$pod" .metadata.uid)" = "$before" ]; do sleep 1; done
done
for pod in $broken $working; do until is_ready "$pod"; do sleep 1; done; done
echo "all pods are replaced, and ready"
