#!/usr/bin/env bash
# Clang checks the annotations of actor/base/mutex.h in every quick build. This checks that each lock of the product has
# them, and that Clang finds planted mistakes.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
readonly folders=(actor cluster kvstore durable server clients/cpp support apps bench)
clang=$(PYTHONPATH=tools python3 -c 'import llvm; print(llvm.newest("clang++"))')
readonly compiler=("$clang" -std=c++20 -fsyntax-only -I. -Wno-everything -Wthread-safety -Werror -ferror-limit=0)

# Fails for a lock that clang cannot follow.
check_bare() {
  ! grep -rlE --include='*.h' --include='*.cc' --exclude='*_test*' --exclude=mutex.h \
    '^[^/]*std::\w*(mutex|condition_variable)' "${folders[@]}" |
    sed 's,$,: has a lock without annotations; actor/base/mutex.h has one with,'
}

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

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
check_bare
self_check
