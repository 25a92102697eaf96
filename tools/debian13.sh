# shellcheck shell=bash disable=SC2034,SC2154  # ./run sources this file, beside those that share its variables
# ./run long debian13: runs ./run in a Debian 13 root, on a clone of the work tree. The root keeps its packages and its
# build cache. The parts are recorded like the gate's steps, so those that passed on this source tree do not run again.

debian13_parts=(demo data test package release)
debian13_root='' debian13_clone=/root/troupe

long_debian13() {
  [[ -e .git ]] || fail './run long debian13 needs a Git checkout' 2
  steps=2
  debian13_each_part count_step
  packages "${for_build[@]}" "${for_test[@]}" "${for_debian13[@]}"
  debian13_prepare
  debian13_each_part gate_step
}

# Calls the function $1 for each part, with the arguments of gate_step.
debian13_each_part() {
  "$1" demo 15 1 debian13_run demo sh -c './run demo --yes && tests/readme_test.py README.md'
  "$1" data 3 2 debian13_data
  "$1" test 45 1 debian13_run test ./run test --yes
  "$1" package 3 1 debian13_run package tests/built_packages_test.sh --quick
  "$1" release 25 1 debian13_run release tests/built_packages_test.sh
}

debian13_prepare() {
  local status=0 log=.troupe/debian13.root.log commit tree
  begin root
  watch "$log" 's/^I: //p'
  debian13_root=$(tools/deploy_tools.sh "$cache_root/deploy" debian13 2>"$log" </dev/null) || status=$?
  unwatch
  ((status != 3)) || fail "./run long debian13 cannot run here: $debian13_root" 2
  ((status == 0)) || { tail -n 10 "$log" >&2; fail "debootstrap failed; the whole log is $log"; }
  # Other checkouts share the root. The lock lasts until ./run and its watcher end, so no Bazel server may inherit it.
  exec 8>"$debian13_root.lock"
  flock --wait 3 8 || fail "another ./run long debian13 is using $debian13_root; wait until it ends"

  commit=$(git rev-parse HEAD) tree=$(tree_id)
  if [[ $tree != "$(git rev-parse 'HEAD^{tree}')" ]]; then
    commit=$(git -c user.name=run -c user.email=run@troupe.invalid commit-tree -p HEAD -m 'Add the work tree' "$tree")
  fi
  local clone=$debian13_root$debian13_clone
  git init --quiet "$clone"
  git -C "$clone" fetch --quiet --update-shallow "$PWD" "$commit"
  git -C "$clone" checkout --quiet --force "$commit"
  git -C "$clone" clean --quiet --force -d
  finish ok "$debian13_root"
}

# Runs the command "$2"... in the clone, as the step $1. It counts as one case, unless it prints its own counts.
debian13_run() {
  local log=.troupe/debian13.$1.log status=0 cases
  begin "$1"
  : >"$log"
  watch "$log" 's/^\[[0-9]*\/[0-9]*\] \(.*\) ([^(]*)$/\1/p'
  tools/in_root.sh "$debian13_root" "$debian13_clone" "${@:2}" </dev/null &>"$log" || status=$?
  unwatch
  if ((status == 0)); then
    cases=$(sed -n 's/^\([0-9]*\) passed, 0 failed$/\1/p' "$log" | tail -n 1)
    passed=$((passed + ${cases:-1}))
  else
    failed=$((failed + 1))
    echo "FAILED  ${*:2} on Debian 13"
    tail -n 60 "$log" | sed 's/^/    /'
    echo "  the whole log is $log; run it again: ./run long debian13 --only=$1"
    echo "  for a shell there: tools/in_root.sh $debian13_root $debian13_clone bash"
  fi
  finish "$(verdict "$status")" "on Debian 13; the log is $log"
}

# Checks that each build reads what the other wrote. The root's programs run here, with the root's libraries.
debian13_data() {
  local failed_before=$failed programs=$PWD/.troupe/debian13 libraries program
  # The demo builds only the two programs. bazel-bin is an absolute link, which resolves only inside the root.
  debian13_run data sh -c './run demo --yes && cp -f bazel-bin/apps/troupe bazel-bin/apps/troupe-node .troupe/'
  ((failed == failed_before)) || return 0
  libraries=$debian13_root/usr/lib/$(gcc -dumpmachine)
  mkdir -p "$programs"
  for program in troupe troupe-node; do
    printf '#!/bin/bash\nexec %q --library-path %q %q "$@"\n' "$libraries"/ld-linux-*.so.? "$libraries" \
      "$debian13_root$debian13_clone/.troupe/$program" >"$programs/$program"
    chmod +x "$programs/$program"
  done
  bazel_tests data opt "--test_env=OTHER_BUILD=$programs" //tests/process:other_build_test 8>&-
}
