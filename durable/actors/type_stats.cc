#include "durable/actors/type_stats.h"

namespace troupe::durable {

TypeStats& TypeStatsTable::Of(std::string_view type) {
  constexpr size_t kMaxTypes = 256;
  MutexLock lock(mutex_);
  if (const auto found = types_.find(type); found != types_.end()) return found->second;
  return types_[std::string(types_.size() < kMaxTypes ? type : "(other)")];
}

std::vector<std::pair<std::string, const TypeStats*>> TypeStatsTable::All() const {
  MutexLock lock(mutex_);
  std::vector<std::pair<std::string, const TypeStats*>> all;
  all.reserve(types_.size());
  for (const auto& [type, stats] : types_) all.emplace_back(type, &stats);
  return all;
}

}  // namespace troupe::durable
