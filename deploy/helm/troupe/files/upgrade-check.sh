#!/usr/bin/env bash
# Runs in a Job before `helm upgrade` changes anything. A rolling update stops a pod even while another is down, and a
# smaller StatefulSet stops pods that still have replicas. Either can cost shards their quorum.
#   upgrade-check.sh RELEASE REPLICAS TIMEOUT
set -euo pipefail
release=$1 replicas=$2 timeout=$3

if ! troupe status --wait=healthy --timeout="$timeout"; then
  echo 'error: the cluster is not healthy, so nothing was changed. If this upgrade is the remedy, add --no-hooks.' >&2
  exit 1
fi

members=$(troupe members --output=plain)
status=0
while IFS=$'\t' read -r name state _; do
  if [[ $state != left && $name =~ ^$release-([0-9]+)$ ]] && ((BASH_REMATCH[1] >= replicas)); then
    echo "error: replicas=$replicas would stop $name, which is still a member. First run: troupe decommission $name" >&2
    status=1
  fi
done <<<"$members"
exit "$status"
