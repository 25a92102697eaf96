#include "kvstore/service/delete_range.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/service/kv_wire.h"
#include "kvstore/service/replan.h"
#include "kvstore/store/fan_in.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe {
namespace {

using internal::v1::DeleteRangeToken;
using kv::v1::DeleteRangeResponse;

constexpr size_t kChunkKeyBytes = 512 << 10;
// Every replica loads the values that it deletes.
constexpr size_t kChunkValueBytes = 8 << 20;

DeleteRangeResponse ResponseWith(const DeleteRangeToken& token, uint64_t deleted) {
  DeleteRangeResponse response;
  response.set_deleted(deleted);
  response.set_shards(static_cast<uint32_t>(token.revisions_size()));
  response.set_shards_done(static_cast<uint32_t>(std::ranges::count(token.revisions(), uint64_t{0})));
  if (response.shards_done() < response.shards()) {
    response.set_next_token(absl::WebSafeBase64Escape(token.SerializeAsString()));
  }
  return response;
}

// A token has a revision for each shard of this map, in slot order. It keeps them through splits: the children of a
// shard continue its revisions.
Future<DeleteRangeResponse> BeginRange(Router& router, const kv::v1::DeleteRangeRequest& request, const ShardMap& map,
                                       Duration timeout) {
  auto [response, done] = MakeFuture<DeleteRangeResponse>();
  DeleteRangeToken start;
  start.set_prefix(request.prefix());
  start.set_dry_run(request.dry_run());
  while (std::cmp_less(start.revisions_size(), map.size())) start.add_revisions(0);
  using Token = absl::StatusOr<DeleteRangeToken>;
  const auto revisions = std::make_shared<FanIn<Token>>(std::move(start), [done = std::move(done)](Token all) mutable {
    all.ok() ? done(ResponseWith(*all, 0)) : done(AsReadError(all.status()));
  });
  const std::optional<uint16_t> slot = SlotOfPrefix(request.prefix());
  for (const ShardId shard : map.shards()) {
    if (slot.has_value() && map.ShardOfSlot(*slot) != shard) continue;
    router.Scan(shard, {.request = {.prefix = request.prefix(), .max_entries = 1, .keys_only = true}}, timeout)
        .Then([revisions, position = map.PositionOf(shard)](const absl::StatusOr<ScanResult>& first) {
          revisions->Update([&](Token& token) {
            if (!first.ok()) token = first.status();
            if (token.ok() && !first->entries.empty()) token->set_revisions(position, first->revision);
          });
        });
  }
  return std::move(response);
}

PageRequest NextChunkOf(const DeleteRangeToken& token, const ShardMap& map) {
  PageRequest request{.prefix = token.prefix(),
                      .after = token.last_keys().empty() ? std::nullopt : std::optional(token.last_keys().at(0)),
                      .max_entries = kMaxBatchKeys,
                      .max_bytes = kChunkValueBytes,
                      .max_chunk_value_bytes = 0,
                      .reads_large_values = false};
  for (int position = 0; position < map.size(); ++position) {
    if (token.revisions(position) != 0) request.shards.push_back(map.ShardAt(position));
  }
  request.filter = [revisions = token.revisions(), map](ShardId shard, KeyRecord& row) {
    // A page has one limit of bytes. With this weight, it also keeps the keys within theirs.
    row.left_out_bytes = std::max(row.left_out_bytes, row.key.size() * (kChunkValueBytes / kChunkKeyBytes));
    return row.record.version <= revisions[map.PositionOf(shard)];
  };
  return request;
}

DeleteRangeToken TokenAfter(const Page& chunk, DeleteRangeToken token, const ShardMap& map) {
  const int shards_done = chunk.next_after.has_value() ? map.PositionOf(chunk.next_shard) : map.size();
  for (int position = 0; position < shards_done; ++position) token.set_revisions(position, 0);
  token.clear_last_keys();
  if (!chunk.next_after.value_or("").empty()) (*token.mutable_last_keys())[0] = *chunk.next_after;
  return token;
}

// If only some shards refuse, the caller gets the count of the others, and repeats the chunk.
absl::StatusOr<DeleteRangeResponse> ResponseToDeletes(const Router::Ends& outcomes, const DeleteRangeToken& current,
                                                      const DeleteRangeToken& next) {
  uint64_t deleted = 0;
  absl::Status failure;
  for (const absl::StatusOr<WriteOutcome>& outcome : outcomes) {
    if (outcome.ok() && outcome->condition_held) ++deleted;
    // The other errors say that nothing was done.
    if (absl::IsUnknown(outcome.status()) || absl::IsDeadlineExceeded(outcome.status())) return outcome.status();
    failure.Update(outcome.status());
  }
  if (!failure.ok() && deleted == 0) return failure;
  return ResponseWith(failure.ok() ? next : current, deleted);
}

void DeleteChunk(Router& router, DeleteRangeToken token, const ShardMap& map, Instant deadline,
                 Done<DeleteRangeResponse> done) {
  PageRequest request = NextChunkOf(token, map);
  if (request.shards.empty()) return done(ResponseWith(token, 0));
  router.List(std::move(request), deadline - router.executor().Now())
      .Then([&router, token = std::move(token), map, deadline,
             done = std::move(done)](absl::StatusOr<Page> chunk) mutable {
        if (!chunk.ok()) return done(chunk.status());
        DeleteRangeToken next = TokenAfter(*chunk, token, map);
        if (token.dry_run() || chunk->entries.empty()) return done(ResponseWith(next, chunk->entries.size()));
        WriteKeys deletes;
        for (PageEntry& entry : chunk->entries) {
          deletes.writes.push_back(
              {.key = std::move(entry.key), .condition = Condition::IfVersion(entry.record.version)});
        }
        router.WriteEach(std::move(deletes), deadline - router.executor().Now())
            .Then([token = std::move(token), next = std::move(next),
                   done = std::move(done)](const absl::StatusOr<Router::Ends>& outcomes) mutable {
              if (!outcomes.ok()) return done(outcomes.status());
              done(ResponseToDeletes(*outcomes, token, next));
            });
      });
}

}  // namespace

void ContinueDeleteRange(Router& router, const kv::v1::DeleteRangeRequest& request, Duration timeout,
                         Done<DeleteRangeResponse> done) {
  if (absl::Status valid = CheckPrefix(request.prefix()); !valid.ok()) return done(std::move(valid));
  if (request.prefix().empty() && !request.all_keys()) {
    return done(absl::InvalidArgumentError("an empty prefix matches every key; set all_keys if that is intended"));
  }
  if (!router.routes().knows_shards()) {
    return done(absl::UnavailableError("this node has not received the cluster map yet; try again"));
  }
  const Instant deadline = router.executor().Now() + timeout;
  if (request.token().empty()) {
    return Replan<DeleteRangeResponse>(router, deadline, std::bind_front(&BeginRange, std::ref(router), request))
        .Then(std::move(done));
  }
  std::string bytes;
  DeleteRangeToken token;
  if (!absl::WebSafeBase64Unescape(request.token(), &bytes) || !token.ParseFromString(bytes) ||
      token.prefix() != request.prefix() || token.dry_run() != request.dry_run() ||
      token.revisions_size() < router.map().founding()) {
    return done(absl::InvalidArgumentError("the token is not from a call with these fields; begin without one"));
  }
  const int shards = token.revisions_size();
  router.ConfirmShardCount(shards, timeout)
      .Then([&router, token = std::move(token), shards, deadline,
             done = std::move(done)](const absl::StatusOr<ShardMap>& map) mutable {
        if (!map.ok()) return done(map.status());
        DeleteChunk(router, std::move(token), map->WithSize(shards), deadline, std::move(done));
      });
}

}  // namespace troupe
