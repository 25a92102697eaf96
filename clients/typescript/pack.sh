#!/usr/bin/env bash
# Builds the SDK, and writes its npm package to DIRECTORY. This also works with Debian 12's Node.js 18.
set -euo pipefail

target=$(realpath "${1:?usage: pack.sh DIRECTORY}")
cd "$(dirname "${BASH_SOURCE[0]}")"
export npm_config_audit=false npm_config_fund=false npm_config_update_notifier=false npm_config_prefer_offline=true

npm ci --ignore-scripts --include=dev
rm -rf dist
npm pack --loglevel=warn --pack-destination "$target" # generates and compiles first
