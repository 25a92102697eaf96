// A call of Observe. It reads an election's oldest key at each revision that may have changed it, and goes on when the
// client has taken that. So a slow client costs no memory, and misses only what is compacted meanwhile.
#ifndef TROUPE_SERVER_ETCD_LEADER_OBSERVER_H_
#define TROUPE_SERVER_ETCD_LEADER_OBSERVER_H_

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "server/etcd/recipe.h"

namespace troupe::etcd {

class LeaderObserver final : public Recipe {
 public:
  LeaderObserver(const EtcdCall& call, std::string name)
      : Recipe(call), name_(std::move(name)), still_admitted_(call.still_admitted) {}

 private:
  void Start() override { ReadAt(0); }
  void OnCallOver() override { Retire(); }

  // 0 is the latest revision.
  void ReadAt(int64_t revision);
  void OnRead(int64_t revision, const absl::StatusOr<etcdserverpb::RangeResponse>& range);

  const std::string name_;
  const std::function<bool()> still_admitted_;
  std::pair<std::string, int64_t> sent_;  // the last key, with its mod_revision
};

}  // namespace troupe::etcd

#endif  // TROUPE_SERVER_ETCD_LEADER_OBSERVER_H_
