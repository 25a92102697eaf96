#!/usr/bin/env bash
# Prints the secret troupe-tls, with the CA's certificate and the pods' certificates and keys from a directory that
# `troupe certs` has written. The keys of the CA and of the users stay out of it.
set -euo pipefail

if (($# != 1)) || [[ ! -f $1/ca.crt || ! -f $1/troupe-0.key ]]; then
  echo "usage: $0 DIR | kubectl apply --server-side --namespace=troupe -f -" >&2
  echo 'DIR comes from: troupe certs DIR troupe-0 troupe-1 troupe-2 ...' >&2
  exit 2
fi
cd "$1"
printf 'apiVersion: v1\nkind: Secret\nmetadata:\n  name: troupe-tls\ndata:\n'
for file in ca.crt troupe-*; do
  [[ $file =~ ^(ca\.crt|troupe-[0-9]+\.(crt|key))$ ]] || continue
  content=$(base64 <"$file" | tr -d '\n')
  printf '  %s: %s\n' "$file" "$content"
done
