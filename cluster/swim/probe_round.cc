#include "cluster/swim/probe_round.h"

#include <algorithm>

namespace troupe::swim {

void ProbeRound::Add(const std::string& name, Random& random) {
  size_t place = random.Below(names_.size() + 1);
  names_.insert(names_.begin() + static_cast<ptrdiff_t>(place), name);
  if (place < next_) ++next_;
}

void ProbeRound::Remove(const std::string& name) {
  auto found = std::find(names_.begin(), names_.end(), name);
  if (found == names_.end()) return;
  if (static_cast<size_t>(found - names_.begin()) < next_) --next_;
  names_.erase(found);
}

const std::string* ProbeRound::Next(Random& random) {
  if (names_.empty()) return nullptr;
  if (next_ >= names_.size()) {
    const size_t count = names_.size();
    names_ = PickRandom(std::move(names_), count, random);
    next_ = 0;
  }
  return &names_[next_++];
}

std::vector<const std::string*> ProbeRound::Sample(size_t count, absl::FunctionRef<bool(const std::string&)> wanted,
                                                   Random& random) const {
  std::vector<const std::string*> sample;
  for (size_t draw = 0; draw < count && sample.size() < names_.size(); ++draw) {
    const size_t place = random.Below(names_.size());
    for (size_t look = 0; look < std::min(kLooks, names_.size()); ++look) {
      const std::string* name = &names_[(place + look) % names_.size()];
      if (std::find(sample.begin(), sample.end(), name) != sample.end() || !wanted(*name)) continue;
      sample.push_back(name);
      break;
    }
  }
  return sample;
}

}  // namespace troupe::swim
