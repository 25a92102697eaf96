// Tells people what SWIM finds out: as problems in the node's Health, as events, and as lines of the log.
#ifndef TROUPE_CLUSTER_MEMBERSHIP_MEMBER_NEWS_H_
#define TROUPE_CLUSTER_MEMBERSHIP_MEMBER_NEWS_H_

#include <cstdint>
#include <deque>
#include <map>
#include <string>

#include "actor/base/time.h"
#include "cluster/health/health.h"
#include "cluster/swim/swim.h"

namespace troupe {

class MemberNews {
 public:
  // The subject in Health of the problem that no seed admits this node.
  static constexpr char kJoinSubject[] = "members";
  // A member that is lost and found so often within this time flaps. To start it again is no return.
  static constexpr size_t kFlaps = 3;
  static constexpr Duration kFlapsWithin = absl::Minutes(10);
  // Flapping is a problem until the member has been steady for this long, and only a warning after that.
  static constexpr Duration kSteadyAfter = absl::Minutes(1);

  explicit MemberNews(Health& health) : health_(health) {}

  // `cluster_id` is this node's.
  void Tell(Instant now, const swim::Event& event, const std::string& cluster_id);

 private:
  struct Losses {
    uint64_t run = 0;             // the generation that was lost last
    std::deque<Instant> returns;  // when the same run was found again, the latest at the end
  };

  void CountReturn(Instant now, const swim::Node& node);

  Health& health_;
  std::map<std::string, Losses> losses_;  // by name
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_MEMBERSHIP_MEMBER_NEWS_H_
