#!/usr/bin/env bash
# Prints the chart's two secrets, from a directory that `troupe certs` has written. RELEASE-tls has the certificates and
# keys of the pods, and RELEASE-admin those of the user admin. The keys of the CA and of other users stay out of both.
set -euo pipefail

release=${2:-troupe}
if (($# < 1 || $# > 2)) || [[ ! -f $1/ca.crt || ! -f $1/$release-0.key || ! -f $1/admin.key ]]; then
  echo "usage: $0 DIR [RELEASE] | kubectl apply --server-side --namespace=troupe -f -" >&2
  echo "DIR comes from: troupe certs DIR $release-0 $release-1 $release-2 ..." >&2
  exit 2
fi
cd "$1"

# Prints the secret $1, with ca.crt and the files of the owners that match the regular expression $2.
secret() {
  local file content pattern="^(ca\.crt|$2\.(crt|key))$"
  printf -- '---\napiVersion: v1\nkind: Secret\nmetadata:\n  name: %s\ndata:\n' "$1"
  for file in *; do
    [[ $file =~ $pattern ]] || continue
    content=$(base64 <"$file" | tr -d '\n')
    printf '  %s: %s\n' "$file" "$content"
  done
}

secret "$release-tls" "$release-[0-9]+"
secret "$release-admin" admin
