#!/usr/bin/env bash
# Runs in a Job before `helm upgrade` or `helm rollback` changes anything. A rolling update stops a pod even while
# another is down, and a smaller StatefulSet stops pods that still have replicas. Either can cost shards their quorum.
#   upgrade-check.sh upgrade|end-restore|rollback RELEASE REPLICAS MODE TIMEOUT
set -euo pipefail
action=$1 release=$2 replicas=$3 mode=$4 timeout=$5

refuse() {
  echo "error: $1, so nothing was changed. ${2:-}" >&2
  exit 1
}

if [[ $action == rollback ]]; then
  # Helm leaves a refused rollback pending, which blocks upgrades.
  trap '(($? == 0)) || echo "Now roll back to the revision that \"helm history\" shows as deployed." >&2' EXIT
  [[ $mode == serve ]] || refuse "that revision has mode=$mode, which shuts out all clients"
  # A rollback is often the remedy for a cluster that is not healthy, or that does not even answer.
  members=$(troupe members --output=plain) || exit 0
else
  troupe status --wait=healthy --timeout="$timeout" ||
    refuse 'the cluster is not healthy' 'If this upgrade is the remedy, add --no-hooks.'
  # A restore that fails before its first write leaves a cluster that is empty and healthy.
  [[ $action != end-restore || $(troupe list --keys-only --limit=1) ]] ||
    refuse 'the cluster has no keys' 'First run troupe restore. If the backup has no keys either, add --no-hooks.'
  members=$(troupe members --output=plain)
fi

status=0
while IFS=$'\t' read -r name state _; do
  if [[ $state != left && $name =~ ^$release-([0-9]+)$ ]] && ((BASH_REMATCH[1] >= replicas)); then
    echo "error: replicas=$replicas would stop $name, which is still a member. First run: troupe decommission $name" >&2
    status=1
  fi
done <<<"$members"
exit "$status"
