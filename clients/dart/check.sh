#!/usr/bin/env bash
# Lints and tests the SDK, and installs its package, the conformance drivers and the guide's example into DIRECTORY.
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
dart compile js --verbosity=warning --enable-asserts test/browser.dart -o "$target/test/browser.cjs"
timeout 300 node -e 'globalThis.self = globalThis; require(process.argv[1])' "$target/test/browser.cjs"
tar -czf "$target/troupe.tar.gz" pubspec.yaml README.md lib -C ../.. LICENSE

cd "$target"
mkdir troupe app
tar -xzf troupe.tar.gz -C troupe
cd app
printf 'name: app\nenvironment:\n  sdk: ^3.8.0\n' >pubspec.yaml
dart pub add --offline 'troupe:{path: ../troupe}'
cp "$sdk"/tool/*.dart .

# All examples of the guide must compile against the installed package. The first is a program, and the others use its
# imports, dart:io, dart:isolate and a client.
awk 'BEGIN { print "import \"dart:io\";\nimport \"dart:isolate\";" >"guide.dart" }
     /^```dart$/ { inside = 1; if (++blocks > 1) print "Future<void> part" blocks "(TroupeClient client) async {" >"guide.dart"; next }
     /^```$/ { if (inside && blocks > 1) print "}" >"guide.dart"; inside = 0 }
     inside { print >"guide.dart"; if (blocks == 1) print >"example.dart" }' "$sdk/README.md"
dart analyze --fatal-infos guide.dart

for program in driver example; do dart compile exe --verbosity=warning "$program.dart" -o "$target/$program"; done
lacks='"watch", "txn", "get_many", "scan", "locks", "hosting", "batches", "jobs", "routing"'
lacks+=', "workflows", "throttle", "feed"'
printf '{"transport": "websocket", "lacks": [%s]}\n' "$lacks" >"$target/driver.json"

"$sdk/../typescript/install_launcher.sh" "$target"
for program in page example; do
  dart compile js --verbosity=warning -O2 --no-source-maps "$program.dart" -o "$target/site/$program.js"
done
echo '<!doctype html><output></output>
<script>dartPrint = (line) => document.querySelector("output").append(line, " ")</script>
<script src="example.js"></script>' >"$target/site/example.html"
lacks+=', "client_certificates", "environment", "credential_files"'
printf '{"transport": "websocket", "sends_origin": true, "lacks": [%s]}\n' "$lacks" >"$target/driver-browser.json"
