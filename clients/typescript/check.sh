#!/usr/bin/env bash
# Lints and tests the SDK, and installs its package, the conformance drivers and the examples into DIRECTORY.
#   [TROUPE_NODE=PROGRAM] clients/typescript/check.sh DIRECTORY
set -euo pipefail

(($# == 1)) || { echo "usage: $0 DIRECTORY (empty, and outside the checkout)" >&2; exit 2; }
mkdir -p "$1"
target=$(realpath "$1")
if [[ -n ${TROUPE_NODE:-} ]]; then
  TROUPE_NODE=$(realpath "$(command -v "$TROUPE_NODE")")
else
  echo "TROUPE_NODE is not set, so the tests that start a node are skipped" >&2
fi
cd "$(dirname "${BASH_SOURCE[0]}")"
sdk=$PWD
export npm_config_audit=false npm_config_fund=false npm_config_update_notifier=false npm_config_prefer_offline=true

./pack.sh "$target"
npm run lint
npm test

cd "$target"
echo '{"private": true, "type": "module"}' >package.json
npm install --ignore-scripts ./troupe-client-*.tgz
cp "$sdk"/dist/conformance/{commands,counter,driver,page,recording,scripted-flow,values}.js .
"$sdk/install_launcher.sh" .

# The driver's page gets the SDK through a bundler, which fails if that needs a module of Node. The guide's page imports
# the package's own bundle.
"$sdk/node_modules/.bin/esbuild" page.js --bundle --platform=browser --format=esm --log-level=warning --outdir=site
cp node_modules/@troupe/client/dist/troupe.js site/
if grep -l WebAssembly site/*.js; then
  echo "these bundles contain hash-wasm, although browsers do not route; import it only in src/routing" >&2
  exit 1
fi
awk '/^```/ { inside = $0 == "```html"; next } inside' "$sdk/README.md" >site/example.html
echo '{"transport": "websocket", "sends_origin": true,
       "lacks": ["client_certificates", "environment", "credential_files", "routing"]}' >driver-browser.json

# All examples of the guide must compile against the installed package. The first is a program, and the others use its
# imports and its client. Those under the two headings below are a test, which runs.
awk '/^#/ { test = /^##+ (Requests, asks and tells|Testing)$/ }
     /^```ts$/ { inside = 1; blocks++; next } /^```$/ { inside = 0 }
     inside && test { print >"guide.test.ts" }
     inside { print >"guide.ts"; if (blocks == 1) print >"example.ts" }' "$sdk/README.md"
sed -i '1i import { durableActor, TroupeError } from "@troupe/client";' guide.test.ts
"$sdk/node_modules/.bin/tsc" --strict --skipLibCheck --target es2022 --module nodenext \
  --typeRoots "$sdk/node_modules/@types" --types node example.ts guide.ts guide.test.ts
node --test guide.test.js

mkdir order-service
cp "$sdk"/../examples/orders/typescript/*.{ts,json} order-service/
(
  cd order-service
  npm install --ignore-scripts --no-save ../troupe-client-*.tgz
  npm test
  "$sdk/node_modules/.bin/eslint" --config "$sdk/eslint.config.js" ./*.ts
)
echo 'import "./order-service/dist/main.js";' >orders.js

for program in driver example orders; do
  printf '#!/usr/bin/env bash\nexec %q %q\n' "$(command -v node)" "$target/$program.js" >"$program"
  chmod +x "$program"
done
