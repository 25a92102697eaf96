#include "server/http/recent_ids.h"

namespace troupe {

bool RecentIds::Add(const std::string& user, const std::string& id) {
  const auto [added, is_new] = ids_.emplace(user, id);
  if (!is_new) return false;
  oldest_first_.push_back(added);
  if (oldest_first_.size() > capacity_) {
    ids_.erase(oldest_first_.front());
    oldest_first_.pop_front();
  }
  return true;
}

}  // namespace troupe
