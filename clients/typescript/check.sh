#!/usr/bin/env bash
# Lints and tests the SDK, and installs its package, the conformance drivers and the guide's examples into DIRECTORY.
#   clients/typescript/check.sh DIRECTORY
set -euo pipefail

(($# == 1)) || { echo "usage: $0 DIRECTORY (empty, and outside the checkout)" >&2; exit 2; }
mkdir -p "$1"
target=$(realpath "$1")
cd "$(dirname "${BASH_SOURCE[0]}")"
sdk=$PWD
export npm_config_audit=false npm_config_fund=false npm_config_update_notifier=false npm_config_prefer_offline=true

npm ci --ignore-scripts
rm -rf dist
npm pack --loglevel=warn --pack-destination "$target" # generates and compiles first
npm run lint
npm test

cd "$target"
echo '{"private": true, "type": "module"}' >package.json
npm install --ignore-scripts ./troupe-client-*.tgz
cp "$sdk"/dist/conformance/*.js .
cp -r "$sdk/node_modules/playwright-core" node_modules/

# The driver's page gets the SDK through a bundler, which fails if that needs a module of Node. The guide's page imports
# the package's own bundle.
mkdir site
"$sdk/node_modules/.bin/esbuild" page.js --bundle --platform=browser --format=esm --log-level=warning --outdir=site
echo '<!doctype html><script type="module" src="page.js"></script>' >site/driver.html
cp node_modules/@troupe/client/dist/troupe.js site/
awk '/^```/ { inside = $0 == "```html"; next } inside' "$sdk/README.md" >site/example.html
echo '{"transport": "websocket", "sends_origin": true,
       "lacks": ["client_certificates", "environment", "credential_files"]}' >driver-browser.json

# All examples of the guide must compile against the installed package. The first is a program, and the others use its
# imports and its client.
awk '/^```ts$/ { inside = 1; blocks++; next } /^```$/ { inside = 0 }
     inside { print >"guide.ts"; if (blocks == 1) print >"example.ts" }' "$sdk/README.md"
"$sdk/node_modules/.bin/tsc" --strict --skipLibCheck --target es2022 --module nodenext \
  --typeRoots "$sdk/node_modules/@types" --types node example.ts guide.ts

for program in driver example driver-browser example-browser; do
  printf '#!/usr/bin/env bash\nexec %q %q\n' "$(command -v node)" "$target/$program.js" >"$program"
  chmod +x "$program"
done
