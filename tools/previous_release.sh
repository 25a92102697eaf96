# shellcheck shell=bash disable=SC2034  # the scripts that install the release source this file
# The release whose nodes, CLI and SDKs must work together with this build.
previous_release=0.7 previous_commit=6cf735be

require_history() {
  git cat-file -e "$previous_commit^{commit}" 2>/dev/null || { echo 'it needs the Git history: git fetch --unshallow'; exit 3; }
}
