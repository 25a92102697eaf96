#!/usr/bin/env bash
# For updateStrategy=OnDelete. Replaces the pods one at a time, which gives them the StatefulSet's current template. It
# stops a pod only while all pods are available and the cluster is healthy. It needs kubectl 1.31 or later.
set -euo pipefail

if (($# > 3)) || [[ ${1:-} == -* ]]; then
  echo "usage: $0 [NAMESPACE [TIMEOUT [RELEASE]]]" >&2
  echo 'The defaults are troupe, 30m and troupe. The timeout applies to each wait.' >&2
  exit 2
fi
namespace=${1:-troupe} timeout=${2:-30m} release=${3:-troupe}
kubectl=(kubectl --namespace="$namespace")
trap '(($? == 0)) || echo "error: no further pod is restarted; fix the cause above, then run this again" >&2' EXIT

await() { "${kubectl[@]}" wait --timeout="$timeout" "$@" >/dev/null; }

# A pod stays ready when its replicas fall behind, so only `troupe status` knows whether another pod may stop.
await_healthy() {
  await --for=condition=Ready "pod/$1"
  await --for=jsonpath='{.status.availableReplicas}'="$replicas" "statefulset/$release"
  "${kubectl[@]}" exec "deploy/$release-cli" -- \
    troupe --endpoint="$1.$release-peers.$namespace.svc:7101" --timeout="$timeout" status --wait=healthy
}

replicas=$("${kubectl[@]}" get "statefulset/$release" --output=jsonpath='{.spec.replicas}')
generation=$("${kubectl[@]}" get "statefulset/$release" --output=jsonpath='{.metadata.generation}')
await --for=jsonpath='{.status.observedGeneration}'="$generation" "statefulset/$release"

echo "waiting until all $replicas pods are available and the cluster is healthy"
await_healthy "$release-0"
for ((ordinal = replicas - 1; ordinal >= 0; ordinal--)); do
  pod=$release-$ordinal
  "${kubectl[@]}" delete --timeout="$timeout" "pod/$pod"
  await --for=create "pod/$pod"
  # In an upgrade from release 0.7, only the new pod is certain to report a status that is up to date.
  await_healthy "$pod"
done
