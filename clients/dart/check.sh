#!/usr/bin/env bash
# Lints and tests the SDK, and installs its package, the conformance driver and the guide's example into DIRECTORY.
#   clients/dart/check.sh DIRECTORY
set -euo pipefail

(($# == 1)) || { echo "usage: $0 DIRECTORY (empty, and outside the checkout)" >&2; exit 2; }
mkdir -p "$1"
target=$(realpath "$1")
cd "$(dirname "${BASH_SOURCE[0]}")"
sdk=$PWD
export DASH__SUPPRESS_ANALYTICS=true

dart pub get --offline
dart format --output=none --set-exit-if-changed .
dart analyze --fatal-infos
# A timer or a socket that outlives its client would keep the tests from exiting.
timeout 300 dart --enable-asserts test/all.dart
tar -czf "$target/troupe.tar.gz" pubspec.yaml README.md lib -C ../.. LICENSE

cd "$target"
mkdir troupe app
tar -xzf troupe.tar.gz -C troupe
cd app
printf 'name: app\nenvironment:\n  sdk: ^3.8.0\n' >pubspec.yaml
dart pub add --offline 'troupe:{path: ../troupe}'
cp "$sdk/tool/driver.dart" .

# All examples of the guide must compile against the installed package. The first is a program, and the others use its
# imports, dart:io and a client.
awk 'BEGIN { print "import \"dart:io\";" >"guide.dart" }
     /^```dart$/ { inside = 1; if (++blocks > 1) print "Future<void> part" blocks "(TroupeClient client) async {" >"guide.dart"; next }
     /^```$/ { if (inside && blocks > 1) print "}" >"guide.dart"; inside = 0 }
     inside { print >"guide.dart"; if (blocks == 1) print >"example.dart" }' "$sdk/README.md"
dart analyze --fatal-infos guide.dart

for program in driver example; do dart compile exe --verbosity=warning "$program.dart" -o "$target/$program"; done
echo '{"transport": "websocket",
       "lacks": ["watch", "txn", "get_many", "scan", "locks", "hosting", "batches"]}' >"$target/driver.json"
