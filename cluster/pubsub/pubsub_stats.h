// The counters of one node's pub/sub broker, which any thread may read.
#ifndef TROUPE_CLUSTER_PUBSUB_PUBSUB_STATS_H_
#define TROUPE_CLUSTER_PUBSUB_PUBSUB_STATS_H_

#include <atomic>
#include <cstdint>

namespace troupe {

struct PubSubStats {
  std::atomic<uint64_t> subscriptions{0};
  std::atomic<uint64_t> queued_bytes{0};  // summed over the subscriptions
  std::atomic<uint64_t> published{0};
  std::atomic<uint64_t> delivered{0};
  std::atomic<uint64_t> dropped_for_subscribers{0};
  std::atomic<uint64_t> dropped_for_links{0};
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_PUBSUB_PUBSUB_STATS_H_
