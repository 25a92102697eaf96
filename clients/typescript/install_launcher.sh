#!/usr/bin/env bash
# Installs driver-browser and example-browser into DIRECTORY, for this SDK or Dart's. They start Chromium, and open
# site/page.js, which is like conformance/page.ts, and site/example.html. The caller adds those two.
set -euo pipefail

target=$(realpath "${1:?usage: install_launcher.sh DIRECTORY}")
cd "$(dirname "${BASH_SOURCE[0]}")"

[[ -d node_modules/playwright-core ]] || npm ci --ignore-scripts --include=dev --no-audit --no-fund --prefer-offline
mkdir -p "$target"/{node_modules,site}
cp -r node_modules/playwright-core "$target/node_modules/"
echo '<!doctype html><script type="module" src="page.js"></script>' >"$target/site/driver.html"
for program in driver-browser example-browser; do
  node_modules/.bin/esbuild "conformance/$program.ts" --bundle --platform=node --format=esm --packages=external \
    --log-level=warning --outfile="$target/$program.mjs"
  printf '#!/usr/bin/env bash\nexec %q %q\n' "$(command -v node)" "$target/$program.mjs" >"$target/$program"
  chmod +x "$target/$program"
done
