// The part of the client that knows keys.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CALLS_CLIENT_KEYS_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CALLS_CLIENT_KEYS_H_

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "actor/base/mutex.h"
#include "actor/message/future.h"
#include "clients/cpp/client.h"
#include "clients/cpp/internal/calls/sessions.h"
#include "kvstore/keyspace/slots.h"

namespace troupe {

struct Client::Keys {
  using Answer = Sessions::Answer;

  explicit Keys(const ClientTarget& target) : sessions(target) {}

  // Makes the call, and an R of its answer, which must be of the kind `wanted`.
  template <typename R, typename Convert>
  Future<R> Ask(Sessions::Call call, std::string_view key, absl::Duration timeout, Answer::ResponseCase wanted,
                Convert convert) {
    auto [future, reply] = MakeFuture<R>();
    sessions.Begin(
        std::move(call), SlotOf(key), timeout,
        [this, reply = std::move(reply), wanted, convert = std::move(convert)](absl::StatusOr<Answer> answer) mutable {
          if (!answer.ok()) {
            // That there is no such key is news of a moment, too.
            if (const auto state = KeyStateOf(answer.status())) Saw(state->shard, state->revision);
            return reply(answer.status());
          }
          if (answer->response_case() != wanted) {
            return reply(absl::InternalError("the node has answered another question"));
          }
          reply(convert(*answer));
        });
    return std::move(future);
  }

  // Remembers the newest revision of each shard that the client has had in an answer.
  void Saw(uint32_t shard, uint64_t revision) {
    MutexLock lock(mutex);
    uint64_t& seen = revisions[shard];
    seen = std::max(seen, revision);
  }
  void AddSeen(kv::v1::Consistency::Session& session) {
    MutexLock lock(mutex);
    for (const auto& [shard, revision] : revisions) {
      kv::v1::Consistency::Session::Seen& seen = *session.add_seen();
      seen.set_shard(shard);
      seen.set_revision(revision);
    }
  }

  Mutex mutex;
  std::map<uint32_t, uint64_t> revisions TROUPE_GUARDED_BY(mutex);
  Sessions sessions;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CALLS_CLIENT_KEYS_H_
