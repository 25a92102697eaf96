#include "durable/messaging/consumer_lag.h"

#include <algorithm>
#include <functional>
#include <numeric>
#include <optional>
#include <tuple>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "actor/message/await.h"
#include "durable/actors/actor_reader.h"
#include "durable/actors/number_gaps.h"
#include "durable/actors/reserved_types.h"
#include "durable/actors/rows/journal_rows.h"
#include "durable/messaging/message_index.h"
#include "durable/messaging/topic_retention.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/leases/shard_scan.h"
#include "kvstore/service/router.h"
#include "kvstore/store/task_runner.h"
#include "troupe/messaging/v1/durable_topics.pb.h"

namespace troupe {
namespace {

constexpr Duration kLagPagePause = absl::Milliseconds(100);
// For a shard whose revision is not known yet.
constexpr uint64_t kLagScanMaxAgeMs = 60'000;
// A row of a MessageIndex has 512 bytes, and an entry at most 10.
constexpr uint64_t kMinIndexRowEntries = 50;

// In floating point, since a limit may be any 64-bit number.
bool IsNearRetentionLimit(uint64_t used, uint64_t limit) {
  return limit != 0 && 100.0 * static_cast<double>(used) >= kRetentionWarningPercent * static_cast<double>(limit);
}

// The size of the newest `lag` messages. `totals[i]` is that of the newest i + 1, and the messages before those count
// with their average size.
uint64_t UnreadBytes(const messaging::v1::TopicInfo::Index& index, const std::vector<uint64_t>& totals, uint64_t lag) {
  if (lag == 0) return 0;
  if (lag <= totals.size()) return totals[lag - 1];
  const uint64_t known_bytes = totals.empty() ? 0 : totals.back();
  const uint64_t older_messages = index.end() - index.begin() - totals.size();
  const double unread_share = static_cast<double>(lag - totals.size()) / static_cast<double>(older_messages);
  return known_bytes + static_cast<uint64_t>(unread_share * static_cast<double>(index.bytes() - known_bytes));
}

// Measures the consumers of one topic, which must have some. `revision` is that at which its state was read.
class TopicLagMeter {
 public:
  TopicLagMeter(Router& router, ShardId shard, uint64_t revision, const messaging::v1::TopicInfo& topic)
      : router_(router),
        shard_(shard),
        revision_(revision),
        topic_(topic),
        keys_(absl::StrCat(kTopicActorType, ":", topic.topic())) {}

  Task<LagReport> Measure() {
    CountMessages();
    const absl::Status bytes = co_await CheckBytes();
    if (!bytes.ok()) co_return bytes;
    const absl::Status age = co_await CheckAge();
    if (!age.ok()) co_return age;
    report_.consumers = report_.listed.size();
    report_.at_risk = static_cast<uint64_t>(std::ranges::count_if(report_.listed, &ConsumerLag::at_risk));
    co_return std::move(report_);
  }

 private:
  uint64_t end() const { return topic_.last() + 1; }

  // Lists the consumers, the slowest first.
  void CountMessages() {
    const bool keeps_unread = KeepsUnread(topic_, router_.routes().shared_map()->version);
    const ConsumerLag::Limit count_limit = keeps_unread ? ConsumerLag::Limit::kDefault : ConsumerLag::Limit::kMessages;
    for (const messaging::v1::TopicInfo::Consumer& stored : topic_.consumers()) {
      const uint64_t cursor = PositionOf(topic_.gaps(), stored.next());
      const uint64_t next = std::max(cursor, topic_.first());
      ConsumerLag consumer{.topic = topic_.topic(),
                           .consumer = stored.name(),
                           .lag = end() - std::min(next, end()),
                           .lost = next - cursor};
      if (IsNearRetentionLimit(consumer.lag, topic_.max_messages())) consumer.near = count_limit;
      report_.listed.push_back(std::move(consumer));
      if (stored.feed().paused().empty()) continue;
      report_.paused_feeds.push_back({topic_.topic(), stored.name(), stored.feed().paused()});
      ++report_.paused_feed_count;
    }
    std::ranges::sort(report_.listed, std::greater(), &ConsumerLag::lag);
  }

  Task<absl::Status> CheckBytes() {
    const messaging::v1::TopicInfo::Index& index = topic_.index();
    const uint64_t largest_lag = report_.listed.front().lag;
    const bool indexed = index.begin() <= topic_.first() && index.end() == end();
    if (largest_lag == 0 || !indexed || !IsNearRetentionLimit(index.bytes(), topic_.max_bytes())) {
      co_return absl::OkStatus();
    }
    const absl::StatusOr<std::vector<uint64_t>> sizes = co_await ReadNewestSizes(largest_lag);
    if (!sizes.ok()) co_return sizes.status();
    std::vector<uint64_t> totals(sizes->size());
    std::partial_sum(sizes->rbegin(), sizes->rend(), totals.begin());
    for (ConsumerLag& consumer : report_.listed) {
      const uint64_t unread = UnreadBytes(index, totals, consumer.lag);
      if (IsNearRetentionLimit(unread, topic_.max_bytes())) consumer.near = ConsumerLag::Limit::kBytes;
    }
    co_return absl::OkStatus();
  }

  // The sizes of the last messages, in their order: at least `wanted`, if one page of the index's rows has them.
  Task<std::vector<uint64_t>> ReadNewestSizes(uint64_t wanted) const {
    const messaging::v1::TopicInfo::Index& index = topic_.index();
    const uint64_t all_rows = index.end_row() - index.begin_row();
    const uint64_t rows = std::min({all_rows, wanted / kMinIndexRowEntries + 1, uint64_t{kMaxPageEntries}});
    std::string entries;
    uint64_t found_rows = 0;
    if (rows > 0) {
      const absl::StatusOr<ScanResult> page = co_await ScanFrom(keys_.DataPrefix(), index.end_row() - rows, rows);
      if (!page.ok()) co_return page.status();
      // Appends since the state was read may have deleted the first rows, and added others.
      for (const KeyRecord& row : page->entries) {
        if (durable::SequenceOfKey(row.key) >= index.end_row()) break;
        entries += row.record.value;
        ++found_rows;
      }
    }
    if (found_rows == all_rows) entries.insert(0, index.oldest());
    co_return MessageIndex::SizesOf(entries + index.newest());
  }

  // A slower consumer has an older message, so a binary search finds those at risk with a few reads.
  Task<absl::Status> CheckAge() {
    if (topic_.max_age_ms() == 0) co_return absl::OkStatus();
    const Duration warning_age = absl::Milliseconds(topic_.max_age_ms()) * kRetentionWarningPercent / 100;
    auto first_undecided = report_.listed.begin();
    auto first_safe = std::ranges::find(report_.listed, uint64_t{0}, &ConsumerLag::lag);
    while (first_undecided != first_safe) {
      const auto middle = first_undecided + (first_safe - first_undecided) / 2;
      const absl::StatusOr<absl::Time> appended = co_await ReadAppendTime(end() - middle->lag);
      if (!appended.ok()) co_return appended.status();
      if (*appended + warning_age > router_.executor().WallTime()) {
        report_.valid_until = std::min(report_.valid_until, *appended + warning_age);
        first_safe = middle;
      } else {
        for (; first_undecided <= middle; ++first_undecided) first_undecided->near = ConsumerLag::Limit::kAge;
      }
    }
    co_return absl::OkStatus();
  }

  // If the message has been deleted meanwhile, this gives the time of the oldest that is left.
  Task<absl::Time> ReadAppendTime(uint64_t position) const {
    const absl::StatusOr<ScanResult> page = co_await ScanFrom(keys_.EventPrefix(), position, /*limit=*/1);
    if (!page.ok()) co_return page.status();
    std::vector<actor::v1::Event> events;
    const bool decoded =
        !page->entries.empty() && durable::DecodeJournalRow(page->entries.front().record.value, events);
    // A damaged row must not keep the shard's other topics from being measured.
    if (!decoded || events.empty()) co_return absl::InfiniteFuture();
    // The messages of a row are from one append.
    co_return absl::FromUnixMillis(events.front().time_ms());
  }

  Task<ScanResult> ScanFrom(const std::string& prefix, uint64_t number, size_t limit) const {
    const std::string after = number == 0 ? prefix : durable::NumberedKey(prefix, number - 1);
    ScanShard scan = durable::ScanOfActorRows(prefix, after, limit);
    scan.freshness.min_revision = revision_;
    return ScanWithRetry(router_, shard_, std::move(scan), router_.executor().Now() + kDefaultTimeout);
  }

  Router& router_;
  const ShardId shard_;
  const uint64_t revision_;
  const messaging::v1::TopicInfo& topic_;
  const durable::ActorKeys keys_;
  LagReport report_;
};

}  // namespace

void LagReport::Add(const LagReport& other) {
  listed.insert(listed.end(), other.listed.begin(), other.listed.end());
  consumers += other.consumers;
  at_risk += other.at_risk;
  for (const PausedFeed& feed : other.paused_feeds) {
    if (paused_feeds.size() < kMaxListedFeeds) paused_feeds.push_back(feed);
  }
  paused_feed_count += other.paused_feed_count;
  valid_until = std::min(valid_until, other.valid_until);
  // The slack spares a sort for each topic.
  if (listed.size() > 2 * kMaxListed) KeepMostUrgent();
}

void LagReport::KeepMostUrgent() {
  const auto urgency = [](const ConsumerLag& consumer) {
    return std::tuple(consumer.lost, consumer.at_risk(), consumer.lag);
  };
  std::ranges::sort(listed, [&](const ConsumerLag& a, const ConsumerLag& b) {
    if (urgency(a) != urgency(b)) return urgency(a) > urgency(b);
    return std::tie(a.topic, a.consumer) < std::tie(b.topic, b.consumer);
  });
  if (listed.size() > kMaxListed) listed.resize(kMaxListed);
}

Task<LagReport> MeasureShardLag(Router& router, ShardId shard, uint64_t min_revision) {
  Executor& executor = router.executor();
  ScanShard scan = durable::ScanOfActorRows(durable::HeadPrefix(kTopicActorType), std::nullopt, kMaxPageEntries);
  scan.bulk = true;
  scan.freshness.min_revision = min_revision;
  if (min_revision == 0) scan.freshness.max_age_ms = kLagScanMaxAgeMs;
  LagReport report;
  while (true) {
    const absl::StatusOr<ScanResult> page =
        co_await ScanWithRetry(router, shard, scan, executor.Now() + kDefaultTimeout);
    if (!page.ok()) co_return page.status();
    for (const KeyRecord& row : page->entries) {
      internal::v1::ActorHead head;
      messaging::v1::TopicInfo topic;
      const bool parsed = head.ParseFromString(row.record.value) && topic.ParseFromString(head.state().protobuf());
      if (!parsed || topic.consumers().empty()) continue;
      TopicLagMeter meter(router, shard, page->revision, topic);
      const absl::StatusOr<LagReport> measured = co_await meter.Measure();
      if (!measured.ok()) co_return measured.status();
      report.Add(*measured);
    }
    if (!page->more || page->entries.empty()) break;
    scan.request.after = page->entries.back().key;
    co_await SleepUntil(executor, executor.Now() + kLagPagePause);
  }
  report.KeepMostUrgent();
  co_return report;
}

}  // namespace troupe
