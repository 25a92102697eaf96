#!/usr/bin/env bash
# Installs the wheel and the npm package from dist/ into an empty directory, and imports each of their entry points.
set -euo pipefail

checkout=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cd "$scratch"
version=$(<"$checkout/VERSION")

python3 -m venv venv
venv/bin/pip install --quiet --disable-pip-version-check --no-compile \
  "$checkout/dist/troupe_client-${version/-dev/.dev0}-py3-none-any.whl"
venv/bin/python -I -c 'from troupe import Client, Worker; from troupe.testing import LocalKit'

echo '{"private": true}' >package.json
npm install --ignore-scripts --no-audit --no-fund --prefer-offline --loglevel=error \
  "$checkout/dist/troupe-client-$version.tgz"
node --input-type=module --eval '
  import { connect } from "@troupe/client";
  import { connect as inBrowser } from "@troupe/client/browser";
  import { connect as bundled } from "@troupe/client/troupe.js";
  import "@troupe/client/testing";'
