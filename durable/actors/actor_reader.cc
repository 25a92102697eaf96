#include "durable/actors/actor_reader.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "actor/message/await.h"
#include "cluster/app/call_error.h"
#include "cluster/remote/wire_format.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/journal_rows.h"
#include "kvstore/keyspace/limits.h"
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

bool DecodeNumberedRow(const std::string& value, std::vector<pb::QueuedMessage>& messages) {
  return messages.emplace_back().ParseFromString(value);
}

bool DecodeNumberedRow(const std::string& value, std::vector<actor::v1::Event>& events) {
  return DecodeJournalRow(value, events);
}

// A row may hold up to `in_row` items. If that is more than one, a page that begins in a gap may be short or empty.
template <typename Row>
Task<std::vector<Row>> ReadNumberedRows(Router& router, std::string prefix, uint64_t from, size_t limit,
                                        Instant deadline, size_t in_row = 1) {
  const ShardId shard = router.map().ShardOf(prefix);
  ScanShard scan = ScanOfActorRows(prefix, from == 0 ? prefix : NumberedKey(prefix, from - 1), limit);
  limit = scan.request.max_entries;
  // Release 0.3 ignores this bound, and has no shared rows.
  if (in_row > 1) scan.request.range.to = NumberedKey(prefix, from + limit + in_row);
  const absl::StatusOr<ScanResult> page = co_await ScanWithRetry(router, shard, scan, deadline);
  if (!page.ok()) co_return page.status();
  std::vector<Row> rows;
  for (const KeyRecord& entry : page->entries) {
    if (!DecodeNumberedRow(entry.record.value, rows)) co_return UnparsableRow(entry.key);
  }
  std::erase_if(rows, [from](const Row& row) { return row.sequence() < from; });
  if (rows.size() > limit) rows.resize(limit);
  co_return rows;
}

// Fills `rows` with `count` of them, from `from` to `last`.
template <typename Row>
Task<absl::Status> LoadRows(Router& router, std::string prefix, uint64_t from, uint64_t last, size_t count,
                            Instant deadline, std::vector<Row>& rows) {
  while (rows.size() < count) {
    absl::StatusOr<std::vector<Row>> page =
        co_await ReadNumberedRows<Row>(router, prefix, from, count - rows.size(), deadline);
    if (!page.ok()) co_return page.status();
    if (page->empty() || page->back().sequence() > last) {
      co_return absl::AbortedError(absl::StrCat("the rows ", KeyForPeople(prefix), " do not match the actor's head"));
    }
    from = page->back().sequence() + 1;
    std::ranges::move(*page, std::back_inserter(rows));
  }
  co_return absl::OkStatus();
}

}  // namespace

Task<StoredHead> ReadHead(Router& router, std::string actor, Instant deadline) {
  const ReadKey read{.key = ActorKeys(actor).Head(), .kind = SystemKind::kActor};
  const absl::StatusOr<KeyReading> reading = co_await router.Read(read, deadline - router.executor().Now());
  if (!reading.ok()) co_return reading.status();
  StoredHead stored{.shard_clock = reading->clock};
  if (reading->record.has_value()) {
    stored.version = reading->record->version;
    if (!stored.head.ParseFromString(reading->record->value)) co_return UnparsableRow(read.key);
  } else {
    // Other actors may have marks from an earlier life of this one. Each of its messages took a revision.
    stored.head.mutable_outbox()->set_last(reading->revision);
    stored.head.mutable_inbox()->set_last(reading->revision);
  }
  co_return stored;
}

Task<LoadedActor> LoadActor(Router& router, std::string actor, Instant deadline) {
  absl::StatusOr<StoredHead> stored = co_await ReadHead(router, actor, deadline);
  if (!stored.ok()) co_return stored.status();
  LoadedActor loaded{*std::move(stored)};
  const pb::ActorQueue &inbox = loaded.head.inbox(), &outbox = loaded.head.outbox();
  const pb::ActorJournal& journal = loaded.head.journal();
  if (inbox.size() == 0 && outbox.size() == 0 && journal.last() == journal.snapshot()) co_return loaded;
  const ActorKeys keys(actor);
  absl::Status status =
      co_await LoadRows(router, keys.InboxPrefix(), 0, inbox.last(), inbox.size(), deadline, loaded.inbox);
  if (!status.ok()) co_return status;
  status = co_await LoadRows(router, keys.OutboxPrefix(), 0, outbox.last(), outbox.size(), deadline, loaded.outbox);
  if (!status.ok()) co_return status;
  status = co_await LoadRows(router, keys.EventPrefix(), journal.snapshot() + 1, journal.last(),
                             journal.last() - journal.snapshot(), deadline, loaded.events);
  if (!status.ok()) co_return status;
  co_return loaded;
}

Task<std::vector<pb::QueuedMessage>> ReadQueue(Router& router, std::string prefix, uint64_t from, size_t limit,
                                               Instant deadline) {
  return ReadNumberedRows<pb::QueuedMessage>(router, std::move(prefix), from, limit, deadline);
}

Task<EventPage> ReadEvents(Router& router, std::string actor, uint64_t from, size_t limit, Instant deadline) {
  const size_t in_row = MaxEventsInRow(actor);
  for (bool may_repeat = true;; may_repeat = false) {
    absl::StatusOr<std::vector<actor::v1::Event>> events = co_await ReadNumberedRows<actor::v1::Event>(
        router, ActorKeys(actor).EventPrefix(), from, limit, deadline, in_row);
    if (!events.ok()) co_return events.status();
    // Read second, so that `last` covers the page, and `first` explains any gap before it.
    const absl::StatusOr<StoredHead> stored = co_await ReadHead(router, actor, deadline);
    if (!stored.ok()) co_return stored.status();
    const pb::ActorJournal& journal = stored->head.journal();
    EventPage page{*std::move(events), journal.truncated() + 1, journal.last(), journal.deleted()};
    if ((in_row == 1 && !IsPurging(journal)) || from >= page.first) co_return page;
    // A shared row outlasts its first events, and a deleted actor's rows wait for their purge. The scan may have ended
    // before the oldest event that is kept.
    from = page.first;
    std::erase_if(page.events, [from](const actor::v1::Event& event) { return event.sequence() < from; });
    if (!page.events.empty() || !may_repeat) co_return page;
  }
}

// A token is the number of a shard, a slash, and the last actor that was listed of it, if any.
Task<ActorNamePage> ListActors(Router& router, std::string type, std::string token, size_t limit, Instant deadline) {
  const auto shards = static_cast<uint32_t>(router.map().size());
  const size_t slash = token.find('/');
  uint32_t shard = 0;
  if (!token.empty() && (slash == std::string::npos || !absl::SimpleAtoi(token.substr(0, slash), &shard) ||
                         shard >= shards || token.size() > kMaxKeyBytes || !IsUtf8(token))) {
    co_return absl::InvalidArgumentError("invalid page token: pass that of the previous page, or none");
  }
  std::string last = token.substr(slash + 1);
  const Instant half_time = router.executor().Now() + (deadline - router.executor().Now()) / 2;
  ActorNamePage names;
  do {
    ScanShard scan = ScanOfActorRows(HeadPrefix(type), std::nullopt, limit - names.actors.size());
    scan.request.max_value_bytes = kMaxVacantHeadBytes;
    if (!last.empty()) scan.request.after = ActorKeys(last).Head();
    const absl::StatusOr<ScanResult> page = co_await ScanWithRetry(router, static_cast<ShardId>(shard), scan, deadline);
    if (!page.ok()) co_return page.status();
    for (const KeyRecord& entry : page->entries) {
      const std::optional<std::string> name = ActorOfKey(entry.key);
      if (!name.has_value()) co_return UnparsableRow(entry.key);
      if (RowHoldsData(entry)) names.actors.push_back(*name);
      last = *name;
    }
    if (page->more) continue;
    last.clear();
    ++shard;
  } while (shard < shards && names.actors.size() < limit && router.executor().Now() < half_time);
  if (shard < shards) names.next_token = absl::StrCat(shard, "/", last);
  co_return names;
}

Task<std::string> FindStoredActor(Router& router, std::string type, Instant deadline) {
  std::string token;
  do {
    const absl::StatusOr<ActorNamePage> page = co_await ListActors(router, type, token, kDefaultPageEntries, deadline);
    if (!page.ok()) co_return page.status();
    if (!page->actors.empty()) co_return page->actors.front();
    token = page->next_token;
  } while (!token.empty());
  co_return std::string();
}

}  // namespace troupe::durable
