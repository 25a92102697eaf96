// Lists the stored actors.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "cluster/app/actor_registry.h"
#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "cluster/remote/wire_format.h"
#include "durable/actors/actor_reader.h"
#include "durable/actors/inspect/inspection.h"
#include "durable/actors/reserved_types.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/leases/shard_scan.h"

namespace troupe::durable {
namespace {

namespace api = actor::v1;

// Each summary needs a head, which may have a megabyte.
constexpr size_t kMaxSummaries = 100;
constexpr size_t kConcurrentSummaries = 16;

// A token ends with the last name that was read. That of a topic or pool is replaced by one after all of its type.
std::string SkipReservedType(const std::string& token) {
  const size_t name = token.find('/') + 1;
  const size_t colon = token.find(':');
  if (colon == std::string::npos || !IsReservedActorType(token.substr(name, colon - name))) return token;
  return token.substr(0, colon) + ';';
}

// The first `count` hash tags after `last` of a shard's rows with this prefix, in key order.
Task<std::vector<std::string>> FirstTags(Inspection inspection, ShardId shard, std::string prefix, std::string last,
                                         size_t count) {
  std::vector<std::string> tags;
  for (bool more = true; more && tags.size() < count;) {
    ScanShard scan = ScanOfActorRows(prefix, std::nullopt, count);
    scan.request.keys_only = true;
    // This sorts after all rows of that actor.
    if (!last.empty()) scan.request.after = absl::StrCat(prefix.substr(0, 1), last, "~");
    const absl::StatusOr<ScanResult> page = co_await ScanWithRetry(inspection.router, shard, scan, inspection.deadline);
    if (!page.ok()) co_return page.status();
    for (const KeyRecord& row : page->entries) {
      std::string tag = row.key.substr(1, row.key.find('}'));
      if (tag != last) tags.push_back(last = std::move(tag));
    }
    more = page->more;
  }
  co_return tags;
}

// The first `count` tags of all shards.
Task<std::vector<std::string>> MergeFirstTags(Inspection inspection, api::ListVirtualActorsRequest request,
                                              std::string last, size_t count) {
  std::string start = ActorKeys(request.type() + ":" + request.id_prefix()).tag().substr(1);
  start.pop_back();
  std::vector<std::string> kinds = {HeadPrefix("")};
  if (request.needing_attention()) kinds.assign(kCountedRows.begin(), kCountedRows.end());
  std::set<std::string> tags;
  for (const std::string& kind : kinds) {
    std::vector<Future<std::vector<std::string>>> scans;
    scans.reserve(inspection.shards());
    for (size_t shard = 0; shard < inspection.shards(); ++shard) {
      scans.push_back(inspection.runtime.runner().Start(
          FirstTags(inspection, static_cast<ShardId>(shard), kind + start, last, count), inspection.deadline));
    }
    for (Future<std::vector<std::string>>& scan : scans) {
      const absl::StatusOr<std::vector<std::string>> found = co_await std::move(scan);
      if (!found.ok()) co_return found.status();
      tags.insert(found->begin(), found->end());
      while (tags.size() > count) tags.erase(std::prev(tags.end()));
    }
  }
  co_return std::vector<std::string>(tags.begin(), tags.end());
}

// Without `actor` if it has nothing stored.
Task<api::ListVirtualActorsResponse::Summary> Summarize(Inspection inspection, std::string name) {
  const absl::StatusOr<StoredHead> stored = co_await ReadHead(inspection.router, name, inspection.deadline);
  if (!stored.ok() && !absl::IsDataLoss(stored.status())) co_return stored.status();
  api::ListVirtualActorsResponse::Summary summary;
  if (!stored.ok() || HoldsData(stored->head)) summary.set_actor(name);
  if (!stored.ok()) {
    summary.set_suspended(true);
    summary.set_last_error(std::string(stored.status().message()));
    co_return summary;
  }
  const pb::ActorHead& head = stored->head;
  summary.set_backlog(head.inbox().size() + CountOverdueReminders(head, inspection.WallMillis()));
  summary.set_dead_letters(head.dead_letters());
  summary.set_reminders(static_cast<uint32_t>(head.reminders_size()));
  summary.set_written_ms(head.written().wall_ms());
  summary.set_suspended(head.has_suspension());
  summary.set_blocked(head.inbox().blocked());
  summary.set_last_error(head.has_suspension() ? head.suspension().error() : head.inbox().error());
  co_return summary;
}

// A token is the hash tag of the last actor that was visited.
Task<api::ListVirtualActorsResponse> ListSorted(Inspection inspection, api::ListVirtualActorsRequest request,
                                                std::string token) {
  if (absl::Status valid = inspection.CheckType(request.type()); !valid.ok()) co_return valid;
  if (request.id_prefix().size() > kMaxVirtualIdBytes) {
    co_return absl::InvalidArgumentError(absl::StrCat("id_prefix has at most ", kMaxVirtualIdBytes, " bytes"));
  }
  if (!token.empty() && (!token.starts_with("{" + request.type() + ":") || token.size() >= kMaxKeyBytes / 2)) {
    co_return InvalidPageTokenError();
  }
  const size_t limit = std::min(EntriesOf(request.page_size()), kMaxSummaries);
  absl::StatusOr<std::vector<std::string>> tags = co_await MergeFirstTags(inspection, request, token, limit + 1);
  if (!tags.ok()) co_return tags.status();
  api::ListVirtualActorsResponse response;
  if (tags->size() > limit) {
    tags->pop_back();
    response.set_next_page_token(absl::WebSafeBase64Escape(tags->back()));
  }
  std::set<std::string> names;
  for (const std::string& tag : *tags) {
    if (std::optional<std::string> name = ActorOfKey(tag)) names.insert(*std::move(name));
  }
  for (auto next = names.begin(); next != names.end();) {
    std::vector<Future<api::ListVirtualActorsResponse::Summary>> reads;
    for (; next != names.end() && reads.size() < kConcurrentSummaries; ++next) {
      reads.push_back(inspection.runtime.runner().Start(Summarize(inspection, *next), inspection.deadline));
    }
    for (auto& read : reads) {
      absl::StatusOr<api::ListVirtualActorsResponse::Summary> summary = co_await std::move(read);
      if (!summary.ok()) co_return summary.status();
      const bool needs_attention = summary->backlog() + summary->dead_letters() > 0 || summary->suspended();
      if (summary->actor().empty() || (request.needing_attention() && !needs_attention)) continue;
      response.add_actors(summary->actor());
      *response.add_summaries() = *std::move(summary);
    }
  }
  co_return response;
}

}  // namespace

Task<api::ListVirtualActorsResponse> Inspect(Inspection inspection, api::ListVirtualActorsRequest request) {
  if (!request.type().empty() && !ActorRegistry::CheckName(request.type()).ok()) {
    co_return absl::InvalidArgumentError(
        absl::StrCat(QuotedExcerpt(request.type()), " is not a type; give the part of a name before its colon"));
  }
  std::string token;
  if (!absl::WebSafeBase64Unescape(request.page_token(), &token)) co_return InvalidPageTokenError();
  if (request.sorted()) co_return co_await ListSorted(inspection, request, token);
  if (!request.id_prefix().empty() || request.needing_attention()) {
    co_return absl::InvalidArgumentError("id_prefix and needing_attention need `sorted`");
  }
  if (absl::Status ready = inspection.CheckVersion(); !ready.ok()) co_return ready;
  absl::StatusOr<ActorNamePage> page = co_await ListActors(inspection.router, request.type(), token,
                                                           EntriesOf(request.page_size()), inspection.deadline);
  if (!page.ok()) co_return page.status();
  api::ListVirtualActorsResponse response;
  for (std::string& name : page->actors) {
    if (!IsReservedActorType(TypeOfActor(name))) response.add_actors(std::move(name));
  }
  response.set_next_page_token(absl::WebSafeBase64Escape(SkipReservedType(page->next_token)));
  co_return response;
}

}  // namespace troupe::durable
