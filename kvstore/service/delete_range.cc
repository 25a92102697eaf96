#include "kvstore/service/delete_range.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/service/kv_wire.h"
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

void BeginRange(Router& router, const kv::v1::DeleteRangeRequest& request, Duration timeout,
                Done<DeleteRangeResponse> done) {
  const ShardMap map = router.map();
  DeleteRangeToken start;
  start.set_prefix(request.prefix());
  start.set_dry_run(request.dry_run());
  start.mutable_revisions()->Resize(map.size(), 0);
  using Token = absl::StatusOr<DeleteRangeToken>;
  const auto revisions = std::make_shared<FanIn<Token>>(std::move(start), [done = std::move(done)](Token all) mutable {
    all.ok() ? done(ResponseWith(*all, 0)) : done(AsReadError(all.status()));
  });
  const std::optional<uint16_t> slot = SlotOfPrefix(request.prefix());
  for (ShardId shard = 0; shard < static_cast<ShardId>(map.size()); ++shard) {
    if (slot.has_value() && map.ShardOfSlot(*slot) != shard) continue;
    router.Scan(shard, {.request = {.prefix = request.prefix(), .max_entries = 1, .keys_only = true}}, timeout)
        .Then([revisions, shard](const absl::StatusOr<ScanResult>& first) {
          revisions->Update([&](Token& token) {
            if (!first.ok()) token = first.status();
            if (token.ok() && !first->entries.empty()) token->set_revisions(shard, first->revision);
          });
        });
  }
}

// Gives the deletes for the next chunk, and moves the token past it.
WriteKeys TakeChunk(ScanResult listed, ShardId shard, DeleteRangeToken& token) {
  WriteKeys deletes;
  size_t value_bytes = 0;
  for (KeyRecord& entry : listed.entries) {
    if (value_bytes > kChunkValueBytes) return deletes;
    token.set_after(entry.key);
    if (entry.record.version > token.revisions(shard)) continue;
    value_bytes += entry.left_out_bytes;
    deletes.writes.push_back({.key = std::move(entry.key), .condition = Condition::IfVersion(entry.record.version)});
  }
  if (!listed.more) {
    token.set_revisions(shard, 0);
    token.clear_after();
  }
  return deletes;
}

void DeleteChunk(Router& router, DeleteRangeToken token, Instant deadline, Done<DeleteRangeResponse> done) {
  const auto next = std::ranges::find_if(token.revisions(), [](uint64_t revision) { return revision != 0; });
  if (next == token.revisions().end()) return done(ResponseWith(token, 0));
  const auto shard = static_cast<ShardId>(next - token.revisions().begin());
  ScanShard scan{.request = {.prefix = token.prefix(),
                             .after = token.has_after() ? std::optional(token.after()) : std::nullopt,
                             .max_entries = kMaxBatchKeys,
                             .max_bytes = kChunkKeyBytes,
                             .max_value_bytes = 0}};
  router.Scan(shard, std::move(scan), deadline - router.executor().Now())
      .Then([&router, shard, token = std::move(token), deadline,
             done = std::move(done)](absl::StatusOr<ScanResult> listed) mutable {
        if (!listed.ok()) return done(AsReadError(listed.status()));
        WriteKeys deletes = TakeChunk(*std::move(listed), shard, token);
        if (token.dry_run() || deletes.writes.empty()) return done(ResponseWith(token, deletes.writes.size()));
        router.Write(std::move(deletes), deadline - router.executor().Now())
            .Then([token = std::move(token),
                   done = std::move(done)](const absl::StatusOr<std::vector<WriteOutcome>>& outcomes) mutable {
              if (!outcomes.ok()) return done(outcomes.status());
              const auto deleted = std::ranges::count_if(*outcomes, &WriteOutcome::condition_held);
              done(ResponseWith(token, static_cast<uint64_t>(deleted)));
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
  if (request.token().empty()) return BeginRange(router, request, timeout, std::move(done));
  std::string bytes;
  DeleteRangeToken token;
  if (!absl::WebSafeBase64Unescape(request.token(), &bytes) || !token.ParseFromString(bytes) ||
      token.prefix() != request.prefix() || token.dry_run() != request.dry_run() ||
      token.revisions_size() != router.map().size()) {
    return done(absl::InvalidArgumentError("the token is not from a call with these fields; begin without one"));
  }
  DeleteChunk(router, std::move(token), router.executor().Now() + timeout, std::move(done));
}

}  // namespace troupe
