#!/usr/bin/env bash
# Checks that @troupe//:actor links only Abseil, glog and pthreads, and that hwloc comes with @troupe//:topology.
set -euo pipefail

readonly actor=tests/actor/actor_link_flags.txt topology=tests/actor/topology_link_flags.txt

grep -qx -e -lglog "$actor"
grep -qx -e -lhwloc "$topology"
if grep -vxE -e '-labsl_.*|-lglog|-lpthread|-Wl,--as-needed' "$actor"; then
  echo 'the actor library must not link these'
  exit 1
fi
