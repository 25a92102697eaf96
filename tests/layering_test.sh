#!/usr/bin/env bash
# Checks that no #include points backwards: actor <- cluster <- kvstore <- durable <- server <- apps.
# Bazel's visibility is the first lock; this check also sees what a system header would let through.
#   tests/layering_test.sh [ROOT]       reads the sources under ROOT (default: this checkout)
#   tests/layering_test.sh --self-check plants one violation of each rule and wants it found
set -euo pipefail

readonly layers=(actor apps bench clients cluster durable include kvstore proto server support tests)

# The other top-level folders that each may include from.
declare -Ar uses=(
  [support]='' [proto]='' [actor]=''
  [cluster]='support proto actor'
  [kvstore]='support proto actor cluster'
  [clients]='support proto actor kvstore'
  [durable]='support proto actor cluster kvstore'
  [server]='support proto actor cluster kvstore clients durable'
  [include]='support proto actor cluster kvstore clients durable server'
  [apps]='support proto actor cluster kvstore clients durable server include'
  [bench]='support proto actor cluster kvstore clients durable server include'
  [tests]="${layers[*]}"
)

# The rooms of each folder, the lowest first; "." is the folder itself. A file may include from its own room and from
# those below it; rooms that share a rank (a,b) may not include each other. A room that is not listed stands apart: no
# other room includes from it, and it includes from none. A file of the folder itself on which rooms stand has a place
# under its own name. Tests may include from anywhere in their folder.
# shellcheck disable=SC2034  # read by name, in rank_of_room
readonly actor_rooms=(platform base mailbox timers executor message metrics cell system . patterns testing topology)
# shellcheck disable=SC2034
readonly cluster_rooms=(node_identity.h 'health,tls,streams,tracing' 'transport,swim,registry,bootstrap' remote membership . operators app 'pubsub,workers')
# shellcheck disable=SC2034
readonly kvstore_rooms=('keyspace,raft' directory storage split replica placement fitness store 'migration,recovery,service' 'admin,auth,leases,txn,watch' 'etcd,locks')
# shellcheck disable=SC2034
readonly durable_rooms=(workflows actors messaging)
# shellcheck disable=SC2034
readonly server_rooms=('config,console,node,otlp,rpc' 'access,peer,websocket' api 'grpc,http' etcd runtime testing)

# A subshell for each #include would take most of a minute, so these functions return their results in variables.
reason=''
reject() { reason+=${reason:+; }$1; }

# Adds to `reason` why the file $1 may not include $2, if it may not.
objection() {
  local file=$1 included=$2 layer=${1%%/*} target=${2%%/*}
  case $included in
    ./*|../*) reject 'is relative: write the path from the root of the tree' ;;
    tests/mutants/*) [[ $file != *_test.cc ]] || return 0 ;;
    troupe/*.pb.h) target=proto ;;
    troupe/*) target=include ;;
  esac
  if [[ -v uses[$target] && " $layer ${uses[$layer]} " != *" $target "* ]]; then
    reject "$layer/ may not use $target/"
  fi
  room_objection "$file" "$included"
  if [[ $file == clients/cpp/* ]]; then
    case $included in
      actor/base/mutex.h|actor/base/time.h|actor/executor/home_process.h|actor/message/future.h|clients/cpp/*|kvstore/keyspace/*) ;;
      actor/*|cluster/*|kvstore/*) reject 'the client library knows proto, gRPC, the key space, our Mutex, Future and HomeProcess only' ;;
    esac
  fi
  case $included in
    grpcpp/*|grpc++/*|*.grpc.pb.h)
      case $file in
        clients/cpp/client.h|clients/cpp/kv_api.h) reject 'who uses the client needs no gRPC' ;;
        tests/*|bench/*|server/*.cc|clients/cpp/*) ;;
        *) reject 'gRPC stays in .cc files of server/ and in clients/cpp/' ;;
      esac ;;
    hwloc.h|hwloc/*) [[ $file == actor/topology/* ]] || reject 'hwloc stays in actor/topology/' ;;
    nghttp2/*) [[ $file == server/rpc/* ]] || reject 'HTTP/2 stays in server/rpc/' ;;
    wslay/*) [[ $file == server/websocket/* ]] || reject 'WebSocket framing stays in server/websocket/' ;;
    google/protobuf/*) [[ $layer != actor ]] || reject 'actor/ knows no proto' ;;
    rocksdb/*)
      case $file in
        tests/*|kvstore/storage/rocksdb/rocksdb_*|kvstore/migration/rocksdb_*|kvstore/storage/testing/*) ;;
        *) reject 'RocksDB stays in files that bear its name' ;;
      esac ;;
  esac
  if is_pure "$file"; then
    case $included in
      thread|mutex|condition_variable|actor/base/mutex.h|fstream|sys/socket.h|unistd.h|absl/time/clock.h|absl/synchronization/*|troupe/*|google/protobuf/*)
        reject 'a pure core has no thread, clock, socket, disk or proto' ;;
    esac
  fi
}

# The same for a file $2 of the same folder as $1.
room_objection() {
  local file=$1 included=$2 layer=${1%%/*} room target rank target_rank
  local list="${layer}_rooms[@]"
  [[ ${included%%/*} == "$layer" && -n ${!list:-} ]] || return 0
  case $file in *_test.cc|*/test_*|*_test_node.*|*/lone_node.h) return 0 ;; esac
  room_of "$file"; room=$REPLY
  room_of "$included"; target=$REPLY
  [[ $room != "$target" ]] || return 0
  rank_of_room "$file"; rank=$REPLY
  rank_of_room "$included"; target_rank=$REPLY
  if [[ -z $rank || -z $target_rank ]]; then
    reject "$layer/$room and $layer/$target stand apart"
  elif ((rank <= target_rank)); then
    reject "$layer/$room does not stand above $layer/$target"
  fi
}

# Sets REPLY to the room of the file $1 in its folder: "keyspace" for kvstore/keyspace/ids.h, "." for actor/actor.h.
room_of() {
  local path=${1#*/} list="${1%%/*}_rooms[*]"
  if [[ " ${!list} " == *" $path "* ]]; then
    REPLY=$path
    return
  fi
  if [[ $path == */* ]]; then REPLY=${path%%/*}; else REPLY=.; fi
}

# Sets REPLY to how far up the room of the file $1 stands in its folder, or to nothing if it stands apart.
rank_of_room() {
  local list="${1%%/*}_rooms[@]" room rank=0 siblings
  room_of "$1"
  room=$REPLY REPLY=''
  for siblings in "${!list}"; do
    if [[ ,$siblings, == *",$room,"* ]]; then
      REPLY=$rank
      return
    fi
    rank=$((rank + 1))
  done
}

is_pure() {
  case $1 in
    cluster/swim/*|cluster/registry/*|cluster/bootstrap/*|kvstore/raft/*|kvstore/keyspace/*) return 0 ;;
    *) return 1 ;;
  esac
}

# Reads the tree in the current directory and prints each violation as file:line. Fails if there is one.
check_tree() {
  local present=() layer violations=0 edges=0 file line text
  for layer in "${layers[@]}"; do
    [[ ! -d $layer ]] || present+=("$layer")
  done
  while IFS=: read -r file line text; do
    [[ $text =~ ^[[:space:]]*\#[[:space:]]*include[[:space:]]*([\"\<])([^\"\>]+) ]] || continue
    edges=$((edges + 1))
    local quote=${BASH_REMATCH[1]} included=${BASH_REMATCH[2]}
    reason=''
    objection "$file" "$included"
    if [[ -z $reason && $quote == '"' && $included != */* ]]; then
      reason='has no folder: write the path from the root of the tree'
    fi
    if [[ -n $reason ]]; then
      echo "$file:$line: includes $included: $reason"
      violations=$((violations + 1))
    fi
  done < <(grep -rnE --include='*.h' --include='*.cc' '^\s*#\s*include' "${present[@]}" || true)
  while IFS=: read -r file line text; do
    is_pure "$file" || continue
    echo "$file:$line: reads a clock; a pure core takes the time as an argument: $text"
    violations=$((violations + 1))
  done < <(grep -rnE --include='*.h' --include='*.cc' '(steady|system|high_resolution)_clock|absl::Now\(' "${present[@]}" || true)
  if ((edges == 0)); then
    echo "no #include found under $PWD"
    return 1
  fi
  echo "$edges includes read, $violations point where they must not"
  ((violations == 0))
}

self_check() {
  local tree status=0 case file text want
  tree=$(mktemp -d)
  # shellcheck disable=SC2064  # this directory
  trap "rm -rf '$tree'" EXIT
  cd "$tree"
  # Each case: verdict, file, line of code.
  while IFS='|' read -r want file text; do
    rm -rf "${layers[@]}"
    mkdir -p "$(dirname "$file")"
    printf '#include <string>\n%s\n' "$text" >"$file"
    if check_tree >report; then case=clean; else case=bad; fi
    if [[ $case != "$want" ]]; then
      echo "$file with '$text' should be $want but is $case"
      status=1
    elif [[ $want == bad ]] && ! grep -q "^$file:2: " report; then
      echo "$file with '$text': the report does not name the line"
      status=1
    fi
  done <<'CASES'
clean|actor/a.h|#include "actor/b.h"
clean|actor/cell/a.h|#include "actor/base/b.h"
clean|actor/cell/a.h|#include "actor/cell/b.h"
clean|actor/base/a_test.cc|#include "actor/actor.h"
bad|actor/base/a.h|#include "actor/cell/b.h"
bad|actor/cell/a.cc|#include "actor/actor.h"
bad|actor/system/a.cc|#include "actor/patterns/pool.h"
bad|actor/nowhere/a.cc|#include "actor/base/time.h"
clean|actor/a_test.cc|#include "gtest/gtest.h"
bad|actor/a.cc|#include "cluster/cluster.h"
bad|actor/a.cc|#include "troupe/kv/v1/kv.pb.h"
bad|actor/a.cc|#include <google/protobuf/message.h>
bad|actor/a.cc|  #  include "kvstore/storage.h"
bad|actor/a.h|#include "mailbox.h"
bad|actor/executor/a.cc|#include <hwloc.h>
bad|actor/a.h|#include "actor/topology/topology.h"
bad|actor/a.h|#include "../cluster/cluster.h"
clean|cluster/cluster.cc|#include "troupe/internal/v1/peer.pb.h"
bad|cluster/a.cc|#include "kvstore/storage.h"
clean|server/grpc/grpc_server.cc|#include <grpcpp/grpcpp.h>
bad|server/grpc/grpc_server.h|#include <grpcpp/grpcpp.h>
bad|cluster/registry.cc|#include "troupe/internal/v1/peer.grpc.pb.h"
bad|cluster/transport/tcp_transport.cc|#include <grpcpp/grpcpp.h>
clean|server/rpc/rpc_connection.cc|#include <nghttp2/nghttp2.h>
bad|server/grpc/grpc_server.cc|#include <nghttp2/nghttp2.h>
bad|server/http/door.cc|#include <wslay/wslay.h>
clean|cluster/transport/lane_links.h|#include "cluster/health/health.h"
clean|cluster/swim/swim.h|#include "cluster/swim/message.h"
clean|cluster/swim/message.h|#include "cluster/node_identity.h"
clean|cluster/remote/remote_actors.h|#include "cluster/swim/message.h"
clean|cluster/cluster.h|#include "cluster/membership/membership.h"
clean|cluster/operators/actor_service.h|#include "cluster/cluster.h"
bad|cluster/node_identity.h|#include "cluster/swim/message.h"
bad|cluster/transport/lane_links.h|#include "cluster/remote/remote_actors.h"
bad|cluster/swim/swim.cc|#include "cluster/registry/types.h"
bad|cluster/remote/remote_actors.cc|#include "cluster/membership/directory.h"
bad|cluster/membership/membership.cc|#include "cluster/cluster.h"
bad|cluster/cluster.h|#include "cluster/operators/actor_service.h"
bad|cluster/gossip/gossip.h|#include "cluster/swim/message.h"
bad|cluster/cluster.h|#include "cluster/gossip/gossip.h"
clean|cluster/remote/remote_actors_test.cc|#include "cluster/cluster.h"
clean|cluster/transport/test_peer.h|#include "cluster/cluster.h"
clean|cluster/swim/swim.cc|#include "actor/base/random.h"
bad|cluster/swim/swim.cc|#include <thread>
bad|cluster/swim/swim.cc|#include "actor/base/mutex.h"
bad|cluster/swim/swim.cc|#include <sys/socket.h>
bad|cluster/swim/swim.cc|auto now = std::chrono::steady_clock::now();
bad|cluster/swim/swim.cc|auto now = absl::Now();
bad|cluster/swim/swim.cc|#include "troupe/internal/v1/peer.pb.h"
clean|kvstore/store/a.cc|#include "cluster/cluster.h"
bad|kvstore/a.cc|#include "server/node/node.h"
bad|kvstore/a.cc|#include "tests/checkers.h"
clean|kvstore/storage/rocksdb/rocksdb_storage.h|#include <rocksdb/db.h>
bad|kvstore/service/router.cc|#include <rocksdb/db.h>
bad|clients/cpp.cc|#include <grpcpp/grpcpp.h>
clean|clients/cpp/client.cc|#include <grpcpp/grpcpp.h>
bad|kvstore/service/router.cc|#include <grpcpp/grpcpp.h>
bad|kvstore/raft/raft.h|#include <thread>
bad|kvstore/keyspace/shard_map.cc|#include <thread>
clean|kvstore/keyspace/shard_map.h|#include "kvstore/keyspace/ids.h"
bad|kvstore/keyspace/shard_map.h|#include "kvstore/storage.h"
bad|kvstore/keyspace/ids.h|#include "kvstore/raft/types.h"
bad|kvstore/raft/types.h|#include "kvstore/keyspace/ids.h"
bad|kvstore/raft/log.cc|#include "kvstore/shard_actor.h"
clean|kvstore/raft/log_test.cc|#include "kvstore/memory_storage.h"
clean|kvstore/service/router.h|#include "kvstore/keyspace/shard_map.h"
clean|kvstore/service/router.h|#include "kvstore/raft/types.h"
bad|kvstore/service/router.h|#include "clients/cpp/kv_api.h"
clean|clients/cpp/client.cc|#include "kvstore/keyspace/condition.h"
bad|clients/cpp/client.h|#include <grpcpp/grpcpp.h>
bad|clients/cpp/client.cc|#include "kvstore/raft/types.h"
bad|clients/cpp/client.cc|#include "kvstore/storage.h"
clean|clients/cpp/client.cc|#include "actor/base/mutex.h"
clean|clients/cpp/client.cc|#include "actor/message/future.h"
bad|clients/cpp/kv_api.h|#include "cluster/cluster.h"
clean|clients/cpp/client.cc|#include "troupe/kv/v1/kv.grpc.pb.h"
clean|apps/cli/commands/keys/run_keys.cc|#include "kvstore/keyspace/limits.h"
clean|server/grpc/grpc_server.cc|#include <grpcpp/grpcpp.h>
bad|server/node/node.h|#include <grpcpp/grpcpp.h>
bad|server/node/node.cc|#include "tests/checkers.h"
bad|server/node/node.cc|#include "rocksdb/db.h"
bad|proto/a.h|#include "actor/base/random.h"
clean|tests/a.cc|#include "server/node/node.h"
clean|durable/actors/a.h|#include "kvstore/service/router.h"
clean|durable/messaging/a.h|#include "durable/actors/b.h"
bad|durable/actors/a.h|#include "durable/messaging/b.h"
bad|kvstore/admin/a.cc|#include "durable/actors/b.h"
bad|kvstore/service/a.cc|#include "kvstore/admin/b.h"
bad|durable/actors/a.cc|#include "server/node/node.h"
bad|server/http/a.cc|#include "apps/cli/output/console.h"
bad|server/http/a.cc|#include "troupe/node.h"
bad|server/node/a.cc|#include "server/runtime/node.h"
bad|server/rpc/a.cc|#include "server/grpc/grpc_server.h"
clean|server/runtime/a.cc|#include "server/grpc/grpc_server.h"
bad|support/a.cc|#include "actor/base/time.h"
bad|apps/cli/a.cc|#include "bench/harness/report.h"
bad|bench/kv/a.cc|#include "apps/cli/shell/credentials.h"
clean|apps/examples/a.cc|#include "troupe/node.h"
CASES
  ((status == 0)) && echo 'every planted violation was found'
  return "$status"
}

if [[ ${1:-} == --self-check ]]; then
  self_check
else
  cd "${1:-$(dirname "${BASH_SOURCE[0]}")/..}"
  check_tree
fi
