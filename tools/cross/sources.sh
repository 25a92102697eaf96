#!/usr/bin/env bash
# Prints the absolute path of a directory with Debian's sources of Abseil and glog, in abseil/ and glog/, and fetches
# them into DIR the first time.
#   sources.sh DIR
# apt uses the host's repositories, but keeps its state in DIR. Nothing is installed, and root is not needed.
set -euo pipefail

mkdir -p "$1"
cache=$(cd "$1" && pwd)
# Other checkouts share the directory.
exec 9>"$cache/lock"
flock 9

fetch() {
  mkdir -p lists/partial sources
  # shellcheck disable=SC2016  # apt-get fills in the fields
  apt-get indextargets --format 'deb-src $(REPO_URI) $(RELEASE) $(COMPONENT)' 'Origin: Debian' 'Identifier: Packages' |
    sort -u >sources.list
  local options=(-o "Dir::Etc::SourceList=$PWD/sources.list" -o Dir::Etc::SourceParts=/dev/null
    -o "Dir::State::Lists=$PWD/lists" -o "Dir::Cache=$PWD")
  apt-get "${options[@]}" update
  apt-get "${options[@]}" source abseil google-glog
  mv abseil-*/ sources/abseil
  mv google-glog-*/ sources/glog
}

if [[ ! -d $cache/sources ]]; then
  rm -rf "$cache/incomplete"
  mkdir "$cache/incomplete"
  (cd "$cache/incomplete" && fetch >&2)
  mv "$cache/incomplete/sources" "$cache"
  rm -rf "$cache/incomplete"
fi
echo "$cache/sources"
