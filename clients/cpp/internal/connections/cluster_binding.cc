#include "clients/cpp/internal/connections/cluster_binding.h"

#include <algorithm>
#include <cstdio>
#include <utility>

namespace troupe {

std::shared_ptr<ClusterBinding> ClusterBinding::Of(std::vector<std::string> endpoints) {
  static auto& mutex = *new Mutex;
  static auto& bindings = *new std::map<std::vector<std::string>, std::weak_ptr<ClusterBinding>>;
  std::ranges::sort(endpoints);
  const MutexLock lock(mutex);
  std::erase_if(bindings, [](const auto& each) { return each.second.expired(); });
  std::shared_ptr<ClusterBinding> binding = bindings[endpoints].lock();
  if (binding == nullptr) bindings[endpoints] = binding = std::make_shared<ClusterBinding>(endpoints);
  return binding;
}

ClusterBinding::ClusterBinding(const std::vector<std::string>& endpoints) {
  for (const std::string& endpoint : endpoints) answers_.emplace(endpoint, Answer());
}

bool ClusterBinding::has_endpoints() const {
  const MutexLock lock(mutex_);
  return !answers_.empty();
}

std::string ClusterBinding::id() const {
  const MutexLock lock(mutex_);
  return id_;
}

uint64_t ClusterBinding::moves() const {
  const MutexLock lock(mutex_);
  return moves_;
}

bool ClusterBinding::IsForeign(const std::string& address) const {
  const MutexLock lock(mutex_);
  const auto answer = answers_.find(address);
  return answer != answers_.end() && !answer->second.cluster.empty() && answer->second.cluster != id_;
}

void ClusterBinding::Observe(const std::string& address, const Answer& answer) {
  const std::string& cluster = answer.cluster;
  const MutexLock lock(mutex_);
  if (cluster.empty() || !answers_.contains(address) || answers_[address] == answer) return;
  answers_[address] = answer;
  if (id_.empty()) id_ = cluster;
  if (cluster == id_) return;
  // An empty cluster at the same addresses would report the client's keys as missing.
  const bool all_agree =
      std::ranges::all_of(answers_, [&](const auto& each) { return each.second.cluster == cluster; });
  const bool replaces = std::ranges::count(answers_, id_, [](const auto& each) { return each.second.replaces; }) > 0;
  if (!all_agree || !replaces) {
    std::fprintf(stderr, "troupe: %s belongs to cluster %s, but this client uses cluster %s\n", address.c_str(),
                 cluster.c_str(), id_.c_str());
    return;
  }
  std::fprintf(stderr, "troupe: every endpoint now belongs to cluster %s, so this client has left cluster %s\n",
               cluster.c_str(), id_.c_str());
  id_ = cluster;
  ++moves_;
}

}  // namespace troupe
