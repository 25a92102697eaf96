// The history of an etcd keyspace as its watchers saw it, against which all replies are checked.
#ifndef TROUPE_TESTS_PROGRESS_ETCD_HISTORY_H_
#define TROUPE_TESTS_PROGRESS_ETCD_HISTORY_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/progress/findings.h"
#include "troupe/etcd/v3/etcd.pb.h"

namespace troupe::sim {

// It expects that values are unique, and that a deletion takes all keys of one lease, or all without a lease.
class EtcdHistory {
 public:
  using Items = std::vector<etcdserverpb::KeyValue>;

  explicit EtcdHistory(Findings& findings) : findings_(findings) {}

  template <typename List>
  static std::string Text(const List& items) {
    std::string text;
    for (const etcdserverpb::KeyValue& item : items) {
      absl::StrAppend(&text, item.key(), "=", item.value(), "@", item.create_revision(), ",", item.mod_revision(), ",",
                      item.version(), ",", item.lease(), " ");
    }
    return text;
  }

  // Takes the changes of one revision from any watcher.
  void Observe(int64_t at, const Items& changes) {
    if (at == revision() + 1) {
      Append(changes);
    } else if (at > revision() || revisions_[at].changes != Text(changes)) {
      findings_.Fail("watch", "watchers disagree about revision ", at);
    }
  }

  int64_t revision() const { return std::ssize(revisions_) - 1; }
  // 0 if the value was never written.
  int64_t RevisionOf(const std::string& value) const { return written_.contains(value) ? written_.at(value) : 0; }
  // When the deletion of each lease's keys was first seen.
  const std::map<int64_t, Instant>& lease_ends() const { return lease_ends_; }

  Items Range(int64_t at, const std::string& from, const std::string& to) const {
    Items items;
    for (const auto& [key, item] : revisions_.at(at).keys) {
      if (to.empty() ? key == from : from <= key && key < to) items.push_back(item);
    }
    return items;
  }

 private:
  struct Revision {
    std::map<std::string, etcdserverpb::KeyValue> keys;
    std::string changes;
  };

  void Append(const Items& changes) {
    revisions_.push_back({revisions_.back().keys, Text(changes)});
    auto& keys = revisions_.back().keys;
    std::set<int64_t> ended;
    for (const etcdserverpb::KeyValue& change : changes) {
      etcdserverpb::KeyValue& item = keys[change.key()];
      if (change.version() == 0) {
        if (item.version() == 0) findings_.Fail("deletion", change.key(), " was missing at ", revision());
        ended.insert(item.lease());
        keys.erase(change.key());
        continue;
      }
      if (change.version() != item.version() + 1) findings_.Fail("version", "a lost update at ", revision());
      if (!written_.emplace(change.value(), revision()).second) findings_.Fail("once", "a second put at ", revision());
      if (lease_ends_.contains(change.lease())) findings_.Fail("lease", "an ended lease got a key at ", revision());
      item = change;
    }
    for (const auto& [key, item] : keys) {
      if (item.mod_revision() == revision()) continue;  // the deleting Txn has put it
      if (ended.contains(item.lease())) findings_.Fail("deletion", key, " survived revision ", revision());
    }
    for (const int64_t lease : ended) {
      if (lease != 0) lease_ends_.emplace(lease, findings_.Now());
    }
  }

  Findings& findings_;
  std::vector<Revision> revisions_{2};
  std::map<std::string, int64_t> written_;
  std::map<int64_t, Instant> lease_ends_;
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_PROGRESS_ETCD_HISTORY_H_
