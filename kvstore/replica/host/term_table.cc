#include "kvstore/replica/host/term_table.h"

#include <utility>

#include "kvstore/replica/mutants.h"

namespace troupe {

uint64_t FirstNumberOfRun(uint64_t seed) { return Planted(ReplicaMutant::kRunsShareNumbers) ? 1 : seed / 2 + 1; }

void TermTable::Set(ShardId shard, const std::optional<ReplicaTerm>& entry) {
  MutexLock lock(mutex_);
  if (entry.has_value()) {
    terms_[shard] = *entry;
  } else if (terms_.erase(shard) == 0) {
    return;
  }
  ++version_;
}

TermResponse TermTable::Respond(const TermRequest& request) {
  MutexLock lock(mutex_);
  TermResponse response{.number = request.number, .version = version_};
  const uint64_t known =
      Planted(ReplicaMutant::kLostResponseDropsChange) ? std::exchange(last_sent_, version_) : request.known_version;
  if (known != version_) response.terms = terms_;
  return response;
}

}  // namespace troupe
