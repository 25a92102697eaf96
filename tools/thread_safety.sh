#!/usr/bin/env bash
# Lets clang 14 check that fields are touched under the locks that actor/base/mutex.h's annotations name. It compiles
# nothing that runs: each source file of the product that has to do with a lock is read and
# analysed, most tests excepted.
#   tools/thread_safety.sh [FILE...]      all such files, or these; wants //proto/... and //bench:etcd_cc built
#   tools/thread_safety.sh --self-check   plants mistakes and wants each of them found
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
readonly folders=(actor cluster kvstore durable server clients/cpp support apps bench)

# These tests use templates of ours that no other file uses, so that clang sees them.
tests=(actor/patterns/pool_test.cc actor/patterns/stream_test.cc)

readonly stand_ins=tools/clang14_stand_ins.h
compiler=(
  clang++-14 -std=c++20 -fsyntax-only -I. -Ibazel-bin/proto -Ibazel-bin -D__cpp_impl_coroutine=201902L
  -Wno-everything -Wthread-safety -Werror -ferror-limit=0
)

# Reads the file $1; prints what is wrong with it and then FAILED and its name.
check_file() {
  "${compiler[@]}" "$1" || echo "FAILED $1"
}

# Reads the files "$@", as many at once as there are processors, and writes the report to $work/report.
check_files() {
  local file running=0 processors
  processors=$(nproc)
  for file in "$@"; do
    if ((running >= processors)); then
      wait -n
      running=$((running - 1))
    fi
    check_file "$file" >"$work/${file//\//+}.report" 2>&1 &
    running=$((running + 1))
  done
  wait
  : >"$work/report"
  for file in "$@"; do cat "$work/${file//\//+}.report" >>"$work/report"; done
}

check_all() {
  local files=("$@") status=0
  if (($# == 0)); then
    mapfile -t files < <(files_with_locks)
    files+=("${tests[@]}")
  fi
  [[ -d bazel-bin/proto/troupe ]] || { echo 'wants the headers made of proto/: bazel build --config=opt //proto/...'; return 1; }
  # The stand-ins are read only once, which halves the time.
  "${compiler[@]/-fsyntax-only/-xc++-header}" "$stand_ins" -o "$work/stand_ins.pch"
  compiler+=(-include-pch "$work/stand_ins.pch")
  check_files "${files[@]}"
  ! grep -q '^FAILED ' "$work/report" || { cat "$work/report"; status=1; }
  (($# > 0)) || check_bare || status=1
  local locks fields
  locks=$(count '^ *(mutable |static )*Mutex \w+;')
  fields=$(count 'TROUPE_GUARDED_BY\(')
  echo "$locks locks guard $fields fields, ${#files[@]} files checked"
  return "$status"
}

# Prints the sources that name a lock or an annotation, or include a header that does. No other can touch what a lock
# guards, because those fields are private or in a header that their users include.
files_with_locks() {
  local names='\b(Mutex|MutexLock|ReleasableMutexLock|CondVar|TROUPE_(GUARDED_BY|REQUIRES|EXCLUDES))\b'
  grep -rlE --include='*.h' "$names" "${folders[@]}" | sed 's/.*/#include "&"/' >"$work/includes"
  {
    grep -rlE --include='*.cc' "$names" "${folders[@]}"
    grep -rlF --include='*.cc' -f "$work/includes" "${folders[@]}"
  } | grep -v '_test\.cc$' | sort -u
}

# Prints the lines of the product that match $1, with their files.
lines_of() {
  grep -rE --include='*.h' --include='*.cc' --exclude='*_test*' --exclude=mutex.h "$1" "${folders[@]}" || true
}
count() { lines_of "$1" | grep -c '' || true; }

# Fails for a lock that clang cannot follow.
check_bare() {
  local file status=0
  while read -r file; do
    echo "$file: has a lock without annotations; actor/base/mutex.h has one with"
    status=1
  done < <(files_with_bare_locks)
  return "$status"
}
files_with_bare_locks() { lines_of '^[^/]*std::\w*(mutex|condition_variable)' | cut -d: -f1 | sort -u; }

# Each line of code becomes a line of one file, in a class of its own with a lock.
self_check() {
  local status=0 want code line=1 verdict wants=() codes=()
  local planted=$work/planted.cc
  echo '#include "actor/base/mutex.h"' >"$planted"
  while IFS='|' read -r want code; do
    line=$((line + 1))
    wants[line]=$want codes[line]=$code
    cat >>"$planted" <<CODE
struct Planted$line { $code int Get() TROUPE_REQUIRES(mutex) { return value; } troupe::Mutex mutex; troupe::CondVar changed; int value TROUPE_GUARDED_BY(mutex) = 0; };
CODE
  done <<'CASES'
clean|int F() { troupe::MutexLock lock(mutex); return value; }
bad|int F() { return value; }
bad|void F() { value = 1; }
clean|int F() { troupe::MutexLock lock(mutex); return Get(); }
bad|int F() { return Get(); }
bad|int F() { { troupe::MutexLock lock(mutex); } return value; }
bad|int F() { troupe::MutexLock lock(mutex); troupe::MutexLock again(mutex); return value; }
clean|int F() { troupe::ReleasableMutexLock lock(mutex); const int seen = value; lock.Unlock(); return seen; }
bad|int F() { troupe::ReleasableMutexLock lock(mutex); lock.Unlock(); return value; }
bad|void F() { troupe::ReleasableMutexLock lock(mutex); lock.Unlock(); lock.Unlock(); }
clean|int F() { troupe::MutexLock lock(mutex); { troupe::MutexUnlock unlock(mutex); } return value; }
bad|int F() { troupe::MutexLock lock(mutex); troupe::MutexUnlock unlock(mutex); return value; }
bad|void F() { mutex.lock(); }
clean|int F() { mutex.AssertHeld(); return value; }
bad|void F() { changed.Wait(mutex); }
bad|void F() { troupe::MutexLock lock(mutex); changed.Wait(mutex, [this] { return value > 0; }); }
clean|void F() { troupe::MutexLock lock(mutex); changed.Wait(mutex, [this]() TROUPE_REQUIRES(mutex) { return value > 0; }); }
clean|void F() TROUPE_EXCLUDES(mutex) {} void G() { F(); }
bad|void F() TROUPE_EXCLUDES(mutex) {} void G() { troupe::MutexLock lock(mutex); F(); }
CASES
  # All lines are checked in one run, which must refuse the file for no other reason.
  if "${compiler[@]}" "$planted" >"$work/report" 2>&1 || grep 'error:' "$work/report" | grep -v -- '-Wthread-safety'; then
    echo 'the planted file is not refused, or for another reason'
    status=1
  fi
  for line in "${!wants[@]}"; do
    verdict=clean
    ! grep -q "^$planted:$line:.*-Wthread-safety" "$work/report" || verdict=bad
    if [[ $verdict != "${wants[line]}" ]]; then
      echo "'${codes[line]}' should be ${wants[line]} but is $verdict"
      status=1
    fi
  done
  ((status == 0)) && echo 'every planted mistake was found'
  return "$status"
}

command -v clang++-14 >/dev/null || { echo 'wants clang++-14: apt-get install clang-14'; exit 1; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
if [[ ${1:-} == --self-check ]]; then
  self_check
else
  check_all "$@"
fi
