#include "kvstore/replica/host/term_table.h"

namespace troupe {

uint64_t FirstNumberOfRun(uint64_t seed) { return seed / 2 + 1; }

void TermTable::Set(ShardId shard, const std::optional<ReplicaTerm>& entry) {
  MutexLock lock(mutex_);
  commits_.erase(shard);
  if (entry.has_value()) {
    terms_[shard] = *entry;
  } else if (terms_.erase(shard) == 0) {
    return;
  }
  ++version_;
}

void TermTable::SetCommit(ShardId shard, raft::LogIndex commit) {
  MutexLock lock(mutex_);
  commits_[shard] = commit;
}

TermResponse TermTable::Respond(const TermRequest& request) {
  MutexLock lock(mutex_);
  TermResponse response{.number = request.number, .version = version_};
  if (request.known_version != version_) response.terms = terms_;
  if (request.wants_commits) response.commits = commits_;
  return response;
}

}  // namespace troupe
