// Measures how far the consumers of a shard's topics are behind, and how close they are to losing messages.
//
// It reads the topics' stored rows with scans that any current replica may serve. So it activates no topic, writes
// nothing, and leaves a quiescent shard as it is. Read next: lag_monitor.h.
#ifndef TROUPE_DURABLE_MESSAGING_CONSUMER_LAG_H_
#define TROUPE_DURABLE_MESSAGING_CONSUMER_LAG_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "actor/message/task.h"
#include "kvstore/keyspace/record.h"

namespace troupe {

class Router;

// A consumer is at risk once its unread messages take this share of a retention limit.
inline constexpr int kRetentionWarningPercent = 80;

struct ConsumerLag {
  // The default limit refuses appends, and the others delete messages.
  enum class Limit : uint8_t { kNone, kDefault, kMessages, kBytes, kAge };

  bool at_risk() const { return lost > 0 || near != Limit::kNone; }

  std::string topic;
  std::string consumer;
  // The messages from the cursor on that are stored, and those that retention has deleted.
  uint64_t lag = 0;
  uint64_t lost = 0;
  // A limit of which the unread messages take kRetentionWarningPercent.
  Limit near = Limit::kNone;
};

struct PausedFeed {
  std::string topic;
  std::string consumer;
  std::string reason;
};

struct LagReport {
  // Bounds the memory, and the series of each metric.
  static constexpr size_t kMaxListed = 500;
  static constexpr size_t kMaxListedFeeds = 5;

  void Add(const LagReport& other);
  // Sorts `listed`, and cuts it to kMaxListed: first the consumers that have lost messages, then those that are near a
  // limit, and then those with the largest lag.
  void KeepMostUrgent();

  std::vector<ConsumerLag> listed;
  // These also count the consumers that are not listed.
  uint64_t consumers = 0;
  uint64_t at_risk = 0;
  // The first few, and the number of all.
  std::vector<PausedFeed> paused_feeds;
  uint64_t paused_feed_count = 0;
  // When the age of an unread message will put another consumer at risk, even if nothing is written.
  absl::Time valid_until = absl::InfiniteFuture();
};

// The report includes the shard's writes up to `min_revision`, which may be 0. It pauses between pages of topics.
Task<LagReport> MeasureShardLag(Router& router, ShardId shard, uint64_t min_revision);

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_CONSUMER_LAG_H_
