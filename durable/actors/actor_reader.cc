#include "durable/actors/actor_reader.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "actor/message/await.h"
#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "cluster/remote/wire_format.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/reserved_types.h"
#include "durable/actors/rows/journal_rows.h"
#include "durable/actors/rows/tombstones.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/leases/budgeted_reads.h"
#include "kvstore/leases/shard_scan.h"
#include "kvstore/service/router.h"

namespace troupe::durable {

ScanShard ScanOfActorRows(std::string prefix, std::optional<std::string> after, size_t limit) {
  return {.request = {.prefix = std::move(prefix),
                      .after = std::move(after),
                      .max_entries = std::clamp<size_t>(limit, 1, kMaxPageEntries),
                      .max_bytes = kMaxPageBytes,
                      .kind = SystemKind::kActor}};
}

std::vector<std::string> KeysOfPage(const ScanResult& page) {
  std::vector<std::string> keys(page.entries.size());
  std::ranges::transform(page.entries, keys.begin(), &KeyRecord::key);
  return keys;
}

absl::Status UnparsableRow(const std::string& key) {
  return absl::DataLossError(absl::StrCat("the row ", KeyForPeople(key), " cannot be parsed"));
}

namespace {

// A head that holds no data has little more than its receipts.
constexpr size_t kMaxVacantHeadBytes = kMaxInlineReceiptBytes + 1024;

bool RowHoldsData(const KeyRecord& row) {
  pb::ActorHead head;
  return row.left_out_bytes != 0 || !head.ParseFromString(row.record.value) || HoldsData(head);
}

RowFilter NamesOfStoredActors(bool with_reserved_types) {
  return [with_reserved_types](ShardId, KeyRecord& row) {
    const bool listed = (with_reserved_types || !IsReservedActorType(TypeOfKey(row.key))) && RowHoldsData(row);
    std::string().swap(row.record.value);
    row.left_out_bytes = 0;
    return listed;
  };
}

std::string TokenOfShard(uint32_t shard, const ShardMap& map) {
  return std::cmp_less(shard, map.founding()) ? absl::StrCat(shard, "/")
                                              : absl::StrCat(shard, ".", map.founding(), "/");
}

bool DecodeNumberedRow(const std::string& value, std::vector<pb::QueuedMessage>& messages) {
  return messages.emplace_back().ParseFromString(value);
}

bool DecodeNumberedRow(const std::string& value, std::vector<actor::v1::Event>& events) {
  return DecodeJournalRow(value, events);
}

// A row may hold up to `in_row` items. If that is more than one, a page that begins in a gap may be short or empty.
template <typename Row>
Task<std::vector<Row>> ReadNumberedRows(Router& router, std::string prefix, uint64_t from, size_t limit,
                                        size_t max_bytes, Instant deadline, size_t in_row = 1,
                                        ResultMemory* memory = nullptr) {
  ScanShard scan = ScanOfActorRows(prefix, from == 0 ? prefix : NumberedKey(prefix, from - 1), limit);
  limit = scan.request.max_entries;
  scan.request.max_bytes = std::min(scan.request.max_bytes, max_bytes);
  if (in_row > 1) scan.request.range.to = NumberedKey(prefix, from + limit + in_row);
  Task<ScanResult> scanning = memory == nullptr ? ScanWithRetry(router, kShardOfTag, scan, deadline)
                                                : ScanWithinBudget(router, scan, deadline, *memory);
  const absl::StatusOr<ScanResult> page = co_await std::move(scanning);
  if (!page.ok()) co_return page.status();
  std::vector<Row> rows;
  for (const KeyRecord& entry : page->entries) {
    if (!DecodeNumberedRow(entry.record.value, rows)) co_return UnparsableRow(entry.key);
  }
  std::erase_if(rows, [from](const Row& row) { return row.sequence() < from; });
  if (rows.size() > limit) rows.resize(limit);
  co_return rows;
}

// Fills `rows` with `count` of them, from `from` to `last`, and takes their bytes off `allowance`.
template <typename Row>
Task<absl::Status> LoadRows(Router& router, std::string prefix, uint64_t from, uint64_t last, size_t count,
                            Instant deadline, size_t& allowance, std::vector<Row>& rows) {
  while (rows.size() < count) {
    if (allowance == 0) co_return absl::OutOfRangeError("the actor needs more memory than was reserved for it");
    absl::StatusOr<std::vector<Row>> page =
        co_await ReadNumberedRows<Row>(router, prefix, from, count - rows.size(), allowance, deadline);
    if (!page.ok()) co_return page.status();
    if (page->empty() || page->back().sequence() > last) {
      co_return absl::AbortedError(absl::StrCat("the rows ", KeyForPeople(prefix), " do not match the actor's head"));
    }
    from = page->back().sequence() + 1;
    for (const Row& row : *page) allowance -= std::min(allowance, row.ByteSizeLong());
    std::ranges::move(*page, std::back_inserter(rows));
  }
  co_return absl::OkStatus();
}

// For a topic or pool that had no head at `revision`. Its owner reads this from its own replica, without a round trip.
Task<absl::Status> RecallTombstone(Router& router, const std::string& actor, uint64_t revision, Instant deadline,
                                   pb::ActorHead& head) {
  const ReadKey read{
      .key = TombstoneTable::KeyFor(actor), .freshness = {.min_revision = revision}, .kind = SystemKind::kActor};
  const absl::StatusOr<KeyReading> reading = co_await router.Read(read, deadline - router.executor().Now());
  if (!reading.ok() || !reading->record.has_value()) co_return reading.status();
  const std::optional<TombstoneTable> table = TombstoneTable::Decode(reading->record->value);
  if (!table.has_value()) co_return UnparsableRow(read.key);
  if (const uint64_t number = table->NumberOf(actor); number != 0) RebuildTombstone(actor, number, head);
  co_return absl::OkStatus();
}

}  // namespace

Task<StoredHead> ReadHead(Router& router, std::string actor, Instant deadline, ResultMemory* memory) {
  const ReadKey read{.key = ActorKeys(actor).Head(), .kind = SystemKind::kActor};
  absl::StatusOr<KeyReading> reading;
  if (memory == nullptr) {
    reading = co_await router.Read(read, deadline - router.executor().Now());
  } else {
    reading = co_await ReadWithinBudget(router, read, deadline, *memory);
  }
  if (!reading.ok()) co_return reading.status();
  StoredHead stored{.shard_clock = reading->clock};
  if (reading->record.has_value()) {
    stored.version = reading->record->version;
    if (!stored.head.ParseFromString(reading->record->value)) co_return UnparsableRow(read.key);
  } else {
    // Other actors may have marks from an earlier life of this one. Each of its messages took a revision.
    stored.head.mutable_outbox()->set_last(reading->revision);
    stored.head.mutable_inbox()->set_last(reading->revision);
    if (reading->revision != 0 && LeavesTombstone(TypeOfActor(actor))) {
      const absl::Status recalled = co_await RecallTombstone(router, actor, reading->revision, deadline, stored.head);
      if (!recalled.ok()) co_return recalled;
    }
  }
  co_return stored;
}

Task<LoadedActor> LoadActor(Router& router, std::string actor, size_t max_bytes, Instant deadline) {
  absl::StatusOr<StoredHead> stored = co_await ReadHead(router, actor, deadline);
  if (!stored.ok()) co_return stored.status();
  LoadedActor loaded{*std::move(stored)};
  const pb::ActorQueue &inbox = loaded.head.inbox(), &outbox = loaded.head.outbox();
  const pb::ActorJournal& journal = loaded.head.journal();
  if (inbox.size() == 0 && outbox.size() == 0 && journal.last() == journal.snapshot()) co_return loaded;
  const ActorKeys keys(actor);
  const uint32_t overflow = loaded.head.overflow().messages();
  if (overflow > inbox.size()) co_return UnparsableRow(keys.Head());
  absl::Status status = co_await LoadRows(router, keys.InboxPrefix(), 0, SequenceInOverflow(loaded.head, 0) - 1,
                                          inbox.size() - overflow, deadline, max_bytes, loaded.inbox);
  if (!status.ok()) co_return status;
  status = co_await LoadRows(router, keys.OutboxPrefix(), 0, outbox.last(), outbox.size(), deadline, max_bytes,
                             loaded.outbox);
  if (!status.ok()) co_return status;
  status = co_await LoadRows(router, keys.EventPrefix(), journal.snapshot() + 1, journal.last(),
                             journal.last() - journal.snapshot(), deadline, max_bytes, loaded.events);
  if (!status.ok()) co_return status;
  co_return loaded;
}

Task<std::vector<pb::QueuedMessage>> ReadQueue(Router& router, std::string prefix, uint64_t from, size_t limit,
                                               Instant deadline, ResultMemory* memory, size_t max_bytes) {
  return ReadNumberedRows<pb::QueuedMessage>(router, std::move(prefix), from, limit, max_bytes, deadline, /*in_row=*/1,
                                             memory);
}

Task<std::vector<actor::v1::Event>> ReadStoredEvents(Router& router, std::string actor, uint64_t from, size_t limit,
                                                     Instant deadline, ResultMemory* memory) {
  ResultMemory own_memory;
  co_return co_await ReadNumberedRows<actor::v1::Event>(router, ActorKeys(actor).EventPrefix(), from, limit,
                                                        kMaxPageBytes, deadline, MaxEventsInRow(actor),
                                                        memory == nullptr ? &own_memory : memory);
}

Task<EventPage> ReadEvents(Router& router, std::string actor, uint64_t from, size_t limit, Instant deadline,
                           ResultMemory* memory) {
  ResultMemory own_memory;
  if (memory == nullptr) memory = &own_memory;
  const size_t in_row = MaxEventsInRow(actor);
  for (bool may_repeat = true;; may_repeat = false) {
    absl::StatusOr<std::vector<actor::v1::Event>> events =
        co_await ReadStoredEvents(router, actor, from, limit, deadline, memory);
    if (!events.ok()) co_return events.status();
    ResultMemory head_memory{.auxiliary = true};
    // Read second, so that `last` covers the page, and `first` explains any gap before it.
    const absl::StatusOr<StoredHead> stored = co_await ReadHead(router, actor, deadline, &head_memory);
    if (!stored.ok()) co_return stored.status();
    const pb::ActorJournal& journal = stored->head.journal();
    EventPage page{*std::move(events), FirstEvent(journal), journal.last(), journal.deleted(), journal.gaps()};
    if ((in_row == 1 && !IsPurging(journal)) || from >= page.first) co_return page;
    // A shared row outlasts its first events, and a deleted actor's rows wait for their purge. The scan may have ended
    // before the oldest event that is kept.
    from = page.first;
    std::erase_if(page.events, [from](const actor::v1::Event& event) { return event.sequence() < from; });
    if (!page.events.empty() || !may_repeat) co_return page;
  }
}

// A token is the number of a shard, a slash, and the last actor that was visited in it, if any. Nodes
// exchange tokens, and projections store them. So a restore can take one to another cluster, where the number of a
// child means something else. That number is therefore followed by a dot and the count of founding shards.
absl::StatusOr<PageRequest> PageOfHeads(const Router& router, const std::string& type, const std::string& token,
                                        size_t limit) {
  const ShardMap map = router.map();
  const size_t slash = token.find('/');
  uint32_t shard = map.ShardAt(0);
  if (!token.empty() &&
      (!absl::SimpleAtoi(token.substr(0, token.find_first_of("./")), &shard) || !map.IsValid(shard) ||
       !token.starts_with(TokenOfShard(shard, map)) || token.size() > kMaxKeyBytes || !IsUtf8(token))) {
    return absl::InvalidArgumentError("invalid page token: pass that of the previous page, or none");
  }
  const std::string last = token.substr(slash + 1);
  return PageRequest{.prefix = HeadPrefix(type),
                     .after = last.empty() ? std::nullopt : std::optional(ActorKeys(last).Head()),
                     .max_entries = limit,
                     .kind = SystemKind::kActor,
                     .shards = ShardsFrom(shard, map),
                     .max_chunk_value_bytes = kMaxVacantHeadBytes};
}

absl::StatusOr<std::string> TokenAfterHeads(const Router& router, const Page& page) {
  if (!page.next_after.has_value()) return std::string();
  const std::optional<std::string> last = ActorOfKey(*page.next_after);
  if (!last.has_value() && !page.next_after->empty()) return UnparsableRow(*page.next_after);
  return TokenOfShard(page.next_shard, router.map()) + last.value_or("");
}

Task<ActorNamePage> ListActors(Router& router, std::string type, std::string token, size_t limit, Instant deadline,
                               bool with_reserved_types) {
  absl::StatusOr<PageRequest> request = PageOfHeads(router, type, token, limit);
  if (!request.ok()) co_return request.status();
  request->filter = NamesOfStoredActors(with_reserved_types);
  if (!with_reserved_types) {
    request->skip.key_prefixes = {HeadPrefix(kTopicActorType), HeadPrefix(kStatePoolActorType),
                                  HeadPrefix(kFeedActorType), HeadPrefix(kLimiterActorType)};
  }
  Future<Page> pending = router.List(*std::move(request), deadline - router.executor().Now());
  const absl::StatusOr<Page> page = co_await std::move(pending);
  if (!page.ok()) co_return page.status();
  const absl::StatusOr<std::string> next_token = TokenAfterHeads(router, *page);
  if (!next_token.ok()) co_return next_token.status();
  ActorNamePage names{.next_token = *next_token};
  for (const PageEntry& entry : page->entries) {
    std::optional<std::string> name = ActorOfKey(entry.key);
    if (!name.has_value()) co_return UnparsableRow(entry.key);
    names.actors.push_back(*std::move(name));
  }
  co_return names;
}

Task<std::string> FindStoredActor(Router& router, std::string type, Instant deadline) {
  std::string token;
  do {
    const absl::StatusOr<ActorNamePage> page = co_await ListActors(router, type, token, /*limit=*/1, deadline);
    if (!page.ok()) co_return page.status();
    if (!page->actors.empty()) co_return page->actors.front();
    token = page->next_token;
  } while (!token.empty());
  co_return std::string();
}

}  // namespace troupe::durable
