#!/usr/bin/env bash
# Prints a C++ source that holds the files "$@" as text.
set -euo pipefail

type_of() {
  case $1 in
    *.html) echo 'text/html; charset=utf-8' ;;
    *.css) echo 'text/css; charset=utf-8' ;;
    *.js) echo 'text/javascript; charset=utf-8' ;;
    *.svg) echo 'image/svg+xml' ;;
    *) echo "$1: what type is it?" >&2; exit 1 ;;
  esac
}

cat <<'HEAD'
#include "server/console/files.h"

namespace troupe {

const std::vector<ConsoleFile>& ConsoleFiles() {
  static const auto* const files = new std::vector<ConsoleFile>{
HEAD
for file in "$@"; do
  printf '{"%s", "%s", R"~~~~~~(' "${file##*/}" "$(type_of "$file")"
  cat "$file"
  echo ')~~~~~~"},'
done
cat <<'TAIL'
  };
  return *files;
}

}  // namespace troupe
TAIL
