#!/bin/bash
# Records a backup and an export of a release, and its own listing of the keys, for formats_test.py. Run it once for each
# release, with that release's CLI and an empty node of it:
#
#   tests/process/formats/make_backup.sh 0.7 path/to/troupe 127.0.0.1:22001
set -euo pipefail

archive=$(dirname "$0")/backup-$1.tgz
troupe=$2
export TROUPE_ENDPOINT=$3
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

{
  for ((i = 0; i < 40; ++i)); do echo "set key:$((i % 30)) $i"; done
  echo 'del key:7'
  echo 'set expiring 1 --ttl=240000h'
} | "$troupe" >/dev/null
"$troupe" set gone 1
# The rest of the data is stored as changes to this point.
"$troupe" backup "$work/backup"
"$troupe" del gone
"$troupe" import - <<'KEYS'
{"key": "empty", "value": ""}
{"key": "Grüße 😀", "value": "\"\\\n\t\u0000\u001b\u007f\u2028"}
{"key_base64": "AP8K", "value_base64": "/v8AAQ=="}
KEYS
# A topic with a feed gives the backup some rows of actors.
"$troupe" -c 'topic create orders; topic feed orders count --to=counter --method=Add' >/dev/null
"$troupe" backup "$work/backup"
"$troupe" export >"$work/export.jsonl"
"$troupe" -o json list --limit=0 >"$work/list.jsonl"
tar -C "$work" -czf "$archive" backup export.jsonl list.jsonl
