#!/usr/bin/env bash
# Checks the SDK with the current grpcio and protobuf, and installs it into DIRECTORY for clients/conformance.
# The test kit's second level is tested only with TROUPE_NODE.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
out=$(realpath "${1:?usage: check.sh DIRECTORY}")
bin=$out/venv/bin
export PYTHONDONTWRITEBYTECODE=1

mkdir "$out/generated"
"$here/generate.sh" "$out/generated"
diff -r -x __init__.py -x __pycache__ "$out/generated" "$here/troupe/_proto" >/dev/null ||
  { echo "the protobuf modules are out of date: run $here/generate.sh" >&2; exit 1; }

"$here/pack.sh" "$out"
wheel=("$out"/troupe_client-*.whl)
python3 -m venv "$out/venv"
"$bin/pip" install --quiet --disable-pip-version-check \
  "${wheel[0]}[pydantic,testing]" pytest freezegun gevent fastapi uvicorn -r "$here/../../tools/lint_requirements.txt"

cd "$here"
orders=../examples/orders/python
"$bin/ruff" check --quiet --no-cache --exclude '*_pb2.py*' . "$orders" ../examples/jobs
"$bin/ruff" format --check --quiet --no-cache --exclude '*_pb2.py*' --exclude '*.md' . "$orders" ../examples/jobs
"$bin/mypy" --strict --follow-imports=silent --cache-dir="$out/mypy" \
  ./*.py troupe/*.py troupe/testing/*.py ../examples/*/*.py "$orders"/*.py

# From here on, only the installed package is on the path.
for test in tests/*_test.py; do SLOW_SCENARIOS=1 "$bin/python" "$test"; done
cp conformance_driver.py "$orders"/*.py ../examples/jobs/jobs.py "$out"
# Each test of the README gets a file, because they all name their worker `worker`.
awk -v out="$out" '/^```$/ && block ~ /def test_/ { printf "%s", block >(out "/guide_" ++count "_test.py") }
  { block = block $0 "\n" } /^```/ { block = "" }' README.md
selection=''
[[ -n ${TROUPE_NODE:-} ]] || { selection='not node'; echo 'TROUPE_NODE is not set, so no test runs on a node'; }
# A program that has imported the package must be able to start pytest without a warning from the plugin.
(cd "$out" && "$bin/python" -c 'import sys, troupe, pytest; sys.exit(pytest.main())' --quiet -p no:cacheprovider \
  -W error::pytest.PytestAssertRewriteWarning -k "$selection" orders_test.py guide_*_test.py)
awk '/^```python$/ { inside = 1; next } inside && /^```$/ { exit } inside' README.md >"$out/example.py"
launcher() {
  printf '#!/usr/bin/env bash\nexec %s"$@"\n' "$(printf '%q ' "$bin/python" "${@:2}")" >"$out/$1"
  chmod +x "$out/$1"
}
launcher driver "$out/conformance_driver.py"
launcher driver-sync "$out/conformance_driver.py" --sync
launcher driver-portable "$out/conformance_driver.py" --portable
for driver in driver driver-sync driver-portable; do echo '{"lacks": ["branches"]}' >"$out/$driver.json"; done
launcher example "$out/example.py"
launcher orders "$out/orders.py"
launcher jobs -m uvicorn --app-dir "$out" jobs:app
