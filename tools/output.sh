# shellcheck shell=bash disable=SC2034,SC2154  # ./run sources this file, beside those that share its variables
# Messages, and the progress of steps. The packages have this file too, for demo.sh.

say() { printf '%s\n' "$*" >&2; }
fail() { say "error: $1"; exit "${2:-1}"; }

# Whether the word $1 is one of the others. printf ... | grep -q would fail now and then: when grep has found the word and
# gone, printf may still have something to write.
among() {
  local word=$1 other
  shift
  for other in "$@"; do [[ $other != "$word" ]] || return 0; done
  return 1
}

# Prints which of the candidates $2... is the fewest edits away from the word $1, or all when none is near.
nearest() {
  local word=$1 best='' best_distance=999 candidate i j cost least
  shift
  for candidate in "$@"; do
    local -a above=() row=()
    for ((j = 0; j <= ${#candidate}; j++)); do above[j]=$j; done
    for ((i = 1; i <= ${#word}; i++)); do
      row=("$i")
      for ((j = 1; j <= ${#candidate}; j++)); do
        cost=1
        [[ ${word:i-1:1} != "${candidate:j-1:1}" ]] || cost=0
        least=$((above[j - 1] + cost))
        ((least <= above[j] + 1)) || least=$((above[j] + 1))
        ((least <= row[j - 1] + 1)) || least=$((row[j - 1] + 1))
        row[j]=$least
      done
      above=("${row[@]}")
    done
    if ((above[${#candidate}] < best_distance)); then
      best=$candidate best_distance=${above[${#candidate}]}
    fi
  done
  if ((best_distance * 2 <= ${#best})); then echo "nearest: $best"; else echo "there are: $*"; fi
}

# Progress goes to stderr, so that stdout carries only what a program printed: "[2/4] build     ok   //apps (38 s)".
steps=1 step=0 step_name='' step_started=0
begin() {
  step=$((step + 1)) step_name=$1 step_started=$SECONDS
  [[ ! -t 2 ]] || printf '[%d/%d] %-9s ...' "$step" "$steps" "$step_name" >&2
}
finish() {  # $1: ok, FAILED or what else to say; $2: the rest of the line
  local clear='' took
  [[ ! -t 2 ]] || clear=$'\r\e[K'
  took=$(span $((SECONDS - step_started)))
  printf '%s[%d/%d] %-9s %-4s %s (%s)\n' "$clear" "$step" "$steps" "$step_name" "$1" "$2" "$took" >&2
}
span() { if (($1 < 60)); then echo "$1 s"; else echo "$(($1 / 60)) min $(($1 % 60)) s"; fi; }

# Shows how far the step is until unwatch is called: the last line that sed's $2 prints of the log $1. A terminal gets
# one line that is rewritten every second; anything else gets a new line every 30 s.
watcher=''
watch() {
  local period=${TROUPE_PROGRESS_SECONDS:-30} before='' after=$'\n'
  [[ ! -t 2 ]] || period=1 before=$'\r\e[K' after=''
  local due=$((SECONDS + period - (SECONDS - step_started) % period))
  while { sleep 1 && kill -0 $$; } 2>/dev/null; do
    ((SECONDS >= due)) || continue
    due=$((due + period))
    printf '%s[%d/%d] %-9s ...  %s (%s)%s' "$before" "$step" "$steps" "$step_name" "$(sed -n "$2" "$1" | tail -n 1)" \
      "$(span $((SECONDS - step_started)))" "$after" >&2
  done >/dev/null &
  watcher=$!
  # shellcheck disable=SC2064  # the trap keeps the number that $watcher has now
  trap "kill $watcher 2>/dev/null || true" EXIT
}
unwatch() {
  [[ -n $watcher ]] || return 0
  kill "$watcher" 2>/dev/null || true
  wait "$watcher" 2>/dev/null || true
  watcher=''
  trap - EXIT
}
