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
#include "durable/actors/owner/call_checks.h"
#include "durable/actors/owner/cluster_counts.h"
#include "durable/actors/reserved_types.h"
#include "kvstore/keyspace/limits.h"

namespace troupe::durable {
namespace {

namespace api = actor::v1;

// Each summary needs a head, which may have a megabyte.
constexpr size_t kMaxSummaries = 100;
constexpr size_t kHeadBytesAtOnce = 16 << 20;
constexpr size_t kSmallHeadBytes = 4 << 10;

// A token ends with the last name that was read. That of a topic or pool is replaced by one after all of its type.
std::string SkipReservedType(const std::string& token) {
  const size_t name = token.find('/') + 1;
  const size_t colon = token.find(':');
  if (colon == std::string::npos || !IsReservedActorType(token.substr(name, colon - name))) return token;
  return token.substr(0, colon) + ';';
}

struct SummaryPage {
  std::vector<api::ListVirtualActorsResponse::Summary> summaries;
  std::string last_tag;  // empty on the last page
};

// Sorts after all rows of one kind that the actor with this hash tag has.
std::string KeyAfterRows(const std::string& kind, const std::string& tag) { return kind.front() + tag + '~'; }

PageRequest RowsOfListing(const api::ListVirtualActorsRequest& request, const std::string& kind,
                          const std::string& last) {
  return SortedRows(request.type() + ":" + request.id_prefix(), kind, last,
                    std::min(EntriesOf(request.page_size()), kMaxSummaries));
}

bool SkipOtherRowsOfActor(ShardId, KeyRecord& row) {
  row.key = std::max(row.key, KeyAfterRows(row.key, TagOfActorRow(row.key)));
  return true;
}

// Without `actor` if it has nothing stored.
api::ListVirtualActorsResponse::Summary Summarize(const Inspection& inspection, const std::string& key,
                                                  const std::string& row) {
  api::ListVirtualActorsResponse::Summary summary;
  pb::ActorHead head;
  const bool parsed = head.ParseFromString(row);
  if (!parsed || HoldsData(head)) summary.set_actor(ActorOfKey(key).value_or(""));
  if (!parsed) {
    summary.set_suspended(true);
    summary.set_last_error(std::string(UnparsableRow(key).message()));
    return summary;
  }
  summary.set_backlog(head.inbox().size() + CountOverdueReminders(head, inspection.WallMillis()));
  summary.set_dead_letters(head.dead_letters());
  summary.set_reminders(static_cast<uint32_t>(head.reminders_size()));
  summary.set_written_ms(head.written().wall_ms());
  summary.set_suspended(head.has_suspension());
  summary.set_blocked(head.inbox().blocked());
  summary.set_last_error(head.has_suspension() ? head.suspension().error() : head.inbox().error());
  for (const pb::ActorReminder& reminder : head.reminders()) {
    if (!IsUnschedulable(reminder)) continue;
    summary.set_unschedulable_reminders(summary.unschedulable_reminders() + 1);
    if (!summary.last_error().empty()) continue;
    summary.set_last_error(absl::StrCat("the reminder ", QuotedExcerpt(reminder.name()),
                                        " cannot be scheduled: ", reminder.postponement().error()));
  }
  return summary;
}

Task<SummaryPage> SummarizeAll(Inspection inspection, api::ListVirtualActorsRequest request, std::string last) {
  Future<Page> pending = inspection.router.List(RowsOfListing(request, HeadPrefix(""), last), inspection.TimeLeft());
  const absl::StatusOr<Page> heads = co_await std::move(pending);
  if (!heads.ok()) co_return heads.status();
  SummaryPage page;
  if (heads->next_after.has_value()) page.last_tag = TagOfActorRow(*heads->next_after);
  for (const PageEntry& row : heads->entries)
    page.summaries.push_back(Summarize(inspection, row.key, row.record.value));
  co_return page;
}

// Reads the small heads in one batch. The others follow, as many at once as fit.
Task<SummaryPage> AddSummaries(Inspection inspection, std::vector<ReadKey> unread, SummaryPage page) {
  const ReadBudget& budget = inspection.router.read_memory().large_values();
  for (ReadKey& read : unread) read.max_value_bytes = kSmallHeadBytes;
  while (!unread.empty()) {
    std::vector<ReadKey> reads;
    size_t bytes = 0;
    for (; !unread.empty() && bytes + unread.back().max_value_bytes <= kHeadBytesAtOnce; unread.pop_back()) {
      bytes += reads.emplace_back(std::move(unread.back())).max_value_bytes;
    }
    const absl::StatusOr<ReadReservation> reserved =
        co_await budget.Reserve(bytes, inspection.router.executor(), inspection.deadline);
    if (!reserved.ok()) co_return reserved.status();
    Future<KeyReadings> pending = inspection.router.ReadEach(reads, inspection.TimeLeft());
    const absl::StatusOr<KeyReadings> heads = co_await std::move(pending);
    if (!heads.ok()) co_return heads.status();
    for (size_t i = 0; i < reads.size(); ++i) {
      const KeyReading& head = heads->readings[i];
      if (head.left_out_bytes > 0) {
        unread.emplace_back(std::move(reads[i])).max_value_bytes = head.left_out_bytes + kSmallHeadBytes;
      } else if (head.record.has_value()) {
        page.summaries.push_back(Summarize(inspection, reads[i].key, head.record->value));
      }
    }
  }
  co_return page;
}

// Only the actors that have one of kCountedRows.
Task<SummaryPage> SummarizeCounted(Inspection inspection, api::ListVirtualActorsRequest request, std::string last) {
  std::vector<Future<Page>> listings;
  size_t limit = 0;
  for (const char* kind : kCountedRows) {
    PageRequest rows = RowsOfListing(request, kind, last);
    limit = rows.max_entries++;  // one more shows whether this page is the last
    rows.keys_only = true;
    rows.filter = &SkipOtherRowsOfActor;
    listings.push_back(inspection.router.List(std::move(rows), inspection.TimeLeft()));
  }
  std::set<std::string> tags;
  for (Future<Page>& listing : listings) {
    const absl::StatusOr<Page> rows = co_await std::move(listing);
    if (!rows.ok()) co_return rows.status();
    for (const PageEntry& row : rows->entries) tags.insert(TagOfActorRow(row.key));
  }
  SummaryPage page;
  if (tags.size() > limit) {
    while (tags.size() > limit) tags.erase(std::prev(tags.end()));
    page.last_tag = *tags.rbegin();
  }
  std::vector<ReadKey> heads;
  for (const std::string& tag : tags) {
    const std::optional<std::string> name = ActorOfKey(tag);
    if (name.has_value()) heads.push_back({.key = ActorKeys(*name).Head(), .kind = SystemKind::kActor});
  }
  co_return co_await AddSummaries(inspection, std::move(heads), std::move(page));
}

// Includes all actors that need attention. Only its head shows an unschedulable reminder, so all heads are read while
// the type has one.
Task<SummaryPage> SummarizeCandidates(Inspection inspection, api::ListVirtualActorsRequest request, std::string last) {
  Future<ClusterCounts> counting = inspection.runtime.runner().Start(
      CountActorsOfCluster(inspection.cluster, inspection.runtime.router(), inspection.HostTimeout()),
      inspection.deadline);
  absl::StatusOr<SummaryPage> page = co_await SummarizeCounted(inspection, request, last);
  if (!page.ok()) co_return page.status();
  absl::StatusOr<ClusterCounts> counts = co_await std::move(counting);
  if (!counts.ok()) co_return counts.status();
  if (counts->by_type[request.type()].unschedulable_reminders() == 0) co_return *std::move(page);
  co_return co_await SummarizeAll(inspection, request, last);
}

Task<api::ListVirtualActorsResponse> ListSorted(Inspection inspection, api::ListVirtualActorsRequest request,
                                                std::string token) {
  if (absl::Status valid = inspection.CheckType(request.type()); !valid.ok()) co_return valid;
  if (request.id_prefix().size() > kMaxVirtualIdBytes) {
    co_return absl::InvalidArgumentError(absl::StrCat("id_prefix has at most ", kMaxVirtualIdBytes, " bytes"));
  }
  if (!IsSortedToken(token, request.type())) co_return InvalidPageTokenError();
  const auto summarize = request.needing_attention() ? &SummarizeCandidates : &SummarizeAll;
  absl::StatusOr<SummaryPage> page = co_await summarize(inspection, request, token);
  if (!page.ok()) co_return page.status();
  std::ranges::sort(page->summaries, {}, &api::ListVirtualActorsResponse::Summary::actor);
  api::ListVirtualActorsResponse response;
  response.set_next_page_token(absl::WebSafeBase64Escape(page->last_tag));
  for (api::ListVirtualActorsResponse::Summary& summary : page->summaries) {
    const bool needs_attention =
        summary.backlog() + summary.dead_letters() + summary.unschedulable_reminders() > 0 || summary.suspended();
    if (summary.actor().empty() || (request.needing_attention() && !needs_attention)) continue;
    response.add_actors(summary.actor());
    *response.add_summaries() = std::move(summary);
  }
  co_return response;
}

}  // namespace

std::string TagOfActorRow(const std::string& key) { return key.substr(1, key.find('}')); }

bool IsSortedToken(const std::string& token, const std::string& type) {
  return token.empty() || (token.starts_with("{" + type + ":") && token.size() < kMaxKeyBytes / 2);
}

PageRequest SortedRows(const std::string& name_prefix, const std::string& kind, const std::string& last, size_t limit) {
  std::string start = ActorKeys(name_prefix).tag().substr(1);
  start.pop_back();
  return {.prefix = kind + start,
          .after = last.empty() ? std::nullopt : std::optional(KeyAfterRows(kind, last)),
          .max_entries = limit,
          .kind = SystemKind::kActor};
}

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
  if (absl::Status ready = CheckShardsKnown(inspection.router); !ready.ok()) co_return ready;
  absl::StatusOr<ActorNamePage> page =
      co_await ListActors(inspection.router, request.type(), token, EntriesOf(request.page_size()), inspection.deadline,
                          /*with_reserved_types=*/!request.type().empty());
  if (!page.ok()) co_return page.status();
  api::ListVirtualActorsResponse response;
  for (std::string& name : page->actors) {
    if (!IsReservedActorType(TypeOfActor(name))) response.add_actors(std::move(name));
  }
  response.set_next_page_token(absl::WebSafeBase64Escape(SkipReservedType(page->next_token)));
  co_return response;
}

}  // namespace troupe::durable
