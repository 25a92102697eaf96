#!/usr/bin/env bash
# Replaces the pods one at a time, which gives them the StatefulSet's current template. It stops a pod only while all
# pods are available and the cluster is healthy. It needs kubectl 1.31 or later, and credentials for `troupe status` in
# the environment.
set -euo pipefail

if (($# > 2)) || [[ ${1:-} == -* ]]; then
  echo "usage: $0 [NAMESPACE [TIMEOUT]]" >&2
  echo 'The defaults are troupe and 30m. The timeout applies to each wait.' >&2
  exit 2
fi
kubectl=(kubectl --namespace="${1:-troupe}")
timeout=${2:-30m}
trap '(($? == 0)) || echo "error: no further pod is restarted; fix the cause above, then run this again" >&2' EXIT

await() { "${kubectl[@]}" wait --timeout="$timeout" "$@" >/dev/null; }

# A pod is ready as soon as one shard serves, so only `troupe status` knows whether its replicas have caught up.
await_healthy() (
  await --for=condition=Ready "pod/$1"
  await --for=jsonpath='{.status.availableReplicas}'="$replicas" statefulset/troupe
  exec 3< <(exec "${kubectl[@]}" port-forward --address=127.0.0.1 "pod/$1" :7101)
  forward=$!
  trap 'kill "$forward" 2>/dev/null || true' EXIT
  # "Forwarding from 127.0.0.1:40123 -> 7101"
  read -r -t 60 _ _ endpoint _ <&3
  troupe --endpoint="$endpoint" --timeout="$timeout" status --wait=healthy
)

replicas=$("${kubectl[@]}" get statefulset/troupe --output=jsonpath='{.spec.replicas}')
generation=$("${kubectl[@]}" get statefulset/troupe --output=jsonpath='{.metadata.generation}')
await --for=jsonpath='{.status.observedGeneration}'="$generation" statefulset/troupe

echo "waiting until all $replicas pods are available and the cluster is healthy"
await_healthy troupe-0
for ((ordinal = replicas - 1; ordinal >= 0; ordinal--)); do
  pod=troupe-$ordinal
  "${kubectl[@]}" delete --timeout="$timeout" "pod/$pod"
  await --for=create "pod/$pod"
  # In an upgrade from release 0.7, only the new pod is certain to report a status that is up to date.
  await_healthy "$pod"
done
