#include "kvstore/service/delete_range.h"

#include <algorithm>
#include <functional>
#include <map>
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
// A call divides the shards into so many runs of neighbours, and deletes one chunk from each of them at once.
constexpr int kLanes = 4;

// What became of one lane's chunk.
struct ChunkResult {
  uint64_t deleted = 0;
  absl::Status failure = {};  // if only some shards refuse, the chunk is repeated
  // The lane's shards from `first` up to `next` are finished, and `next` goes on after `last_key`.
  int first = 0;
  int next = 0;
  std::string last_key = {};
};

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

// The positions of the unfinished shards, in their lanes.
std::map<int, std::vector<int>> LanesOf(const DeleteRangeToken& token) {
  std::map<int, std::vector<int>> lanes;
  for (int position = 0; position < token.revisions_size(); ++position) {
    if (token.revisions(position) != 0) lanes[position * kLanes / token.revisions_size()].push_back(position);
  }
  return lanes;
}

PageRequest NextChunkOf(const DeleteRangeToken& token, const std::vector<int>& lane, const ShardMap& map) {
  const auto begun = token.last_keys().find(lane.front());
  PageRequest request{.prefix = token.prefix(),
                      .after = begun == token.last_keys().end() ? std::nullopt : std::optional(begun->second),
                      .max_entries = kMaxBatchKeys,
                      .max_bytes = kChunkValueBytes,
                      .max_chunk_value_bytes = 0,
                      .reads_large_values = false};
  for (const int position : lane) request.shards.push_back(map.ShardAt(position));
  request.filter = [revisions = token.revisions(), map](ShardId shard, KeyRecord& row) {
    // A page has one limit of bytes. With this weight, it also keeps the keys within theirs.
    row.left_out_bytes = std::max(row.left_out_bytes, row.key.size() * (kChunkValueBytes / kChunkKeyBytes));
    return row.record.version <= revisions[map.PositionOf(shard)];
  };
  return request;
}

// The other errors say that nothing was done.
bool MayHaveDeleted(const absl::Status& error) { return absl::IsUnknown(error) || absl::IsDeadlineExceeded(error); }

void CountDeletes(const absl::StatusOr<Router::Ends>& outcomes, ChunkResult& result) {
  result.failure = outcomes.status();
  if (!outcomes.ok()) return;
  for (const absl::StatusOr<WriteOutcome>& outcome : *outcomes) {
    if (outcome.ok() && outcome->condition_held) ++result.deleted;
    if (result.failure.ok() || MayHaveDeleted(outcome.status())) result.failure = outcome.status();
  }
}

Future<ChunkResult> DeleteChunk(Router& router, const DeleteRangeToken& token, const std::vector<int>& lane,
                                const ShardMap& map, Instant deadline) {
  auto [finished, reply] = MakeFuture<ChunkResult>();
  auto remove = [&router, dry_run = token.dry_run(), first = lane.front(), end = lane.back() + 1, map, deadline,
                 reply = std::move(reply)](absl::StatusOr<Page> chunk) mutable {
    if (!chunk.ok()) return reply(ChunkResult{.failure = chunk.status()});
    ChunkResult result{.deleted = dry_run ? chunk->entries.size() : 0,
                       .first = first,
                       .next = chunk->next_after.has_value() ? map.PositionOf(chunk->next_shard) : end,
                       .last_key = chunk->next_after.value_or("")};
    if (dry_run || chunk->entries.empty()) return reply(std::move(result));
    WriteKeys deletes;
    deletes.writes.reserve(chunk->entries.size());
    for (PageEntry& entry : chunk->entries) {
      deletes.writes.push_back({.key = std::move(entry.key), .condition = Condition::IfVersion(entry.record.version)});
    }
    router.WriteEach(std::move(deletes), deadline - router.executor().Now())
        .Then([result = std::move(result), reply = std::move(reply)](const absl::StatusOr<Router::Ends>& ends) mutable {
          CountDeletes(ends, result);
          reply(std::move(result));
        });
  };
  router.List(NextChunkOf(token, lane, map), deadline - router.executor().Now()).Then(std::move(remove));
  return std::move(finished);
}

void Advance(const ChunkResult& chunk, DeleteRangeToken& token) {
  for (int position = chunk.first; position < chunk.next; ++position) {
    token.set_revisions(position, 0);
    token.mutable_last_keys()->erase(position);
  }
  if (!chunk.last_key.empty()) (*token.mutable_last_keys())[chunk.next] = chunk.last_key;
}

// If only some shards refuse, the caller gets the count of the others, and the error once that is all there is to say.
absl::StatusOr<DeleteRangeResponse> ResponseTo(const std::vector<absl::StatusOr<ChunkResult>>& chunks,
                                               DeleteRangeToken token) {
  uint64_t deleted = 0;
  absl::Status failure;
  for (const absl::StatusOr<ChunkResult>& chunk : chunks) {
    if (!chunk.ok()) return chunk.status();
    if (MayHaveDeleted(chunk->failure)) return chunk->failure;
    deleted += chunk->deleted;
    failure.Update(chunk->failure);
    if (chunk->failure.ok()) Advance(*chunk, token);
  }
  if (!failure.ok() && deleted == 0) return failure;
  return ResponseWith(token, deleted);
}

void DeleteChunks(Router& router, DeleteRangeToken token, const ShardMap& map, Instant deadline,
                  Done<DeleteRangeResponse> done) {
  std::vector<Future<ChunkResult>> chunks;
  for (const auto& [number, lane] : LanesOf(token)) chunks.push_back(DeleteChunk(router, token, lane, map, deadline));
  AllOf(std::move(chunks)).Then([token = std::move(token), done = std::move(done)](const auto& results) mutable {
    done(ResponseTo(*results, std::move(token)));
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
  // Release 0.7 has its position in a field that it would apply to the wrong shard, once this call has gone on.
  token.DiscardUnknownFields();
  const int shards = token.revisions_size();
  router.ConfirmShardCount(shards, timeout)
      .Then([&router, token = std::move(token), shards, deadline,
             done = std::move(done)](const absl::StatusOr<ShardMap>& map) mutable {
        if (!map.ok()) return done(map.status());
        DeleteChunks(router, std::move(token), map->WithSize(shards), deadline, std::move(done));
      });
}

}  // namespace troupe
