#ifndef TROUPE_APPS_CLI_FAKE_API_H_
#define TROUPE_APPS_CLI_FAKE_API_H_

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/string_view.h"
#include "clients/cpp/kv_api.h"

namespace troupe {

// A cluster in a map. Every key is in shard 11; revisions count all writes. Calls fail while `failure` is not OK.
class FakeApi final : public KvApi {
 public:
  absl::Status failure;
  // The most entries or actors in a page, whatever is asked for.
  size_t page_limit = 1000;
  ClusterStatus status;
  std::optional<ClusterStatus> next_status;  // replaces `status` once GetStatus has answered
  MemberList members;
  ShardMapView map;
  std::vector<ShardMapView>
      later_maps;  // each call of GetShardMap makes the next of them the map, after it has answered
  std::vector<ActorView> actors;
  std::vector<NodeLoad> loads;
  // Each page has all events that were added since the one before.
  std::vector<EventView> events;
  // These nodes come with every page of actors.
  std::vector<std::string> unreachable_nodes;
  std::map<std::string, KeyValue> entries;
  // The last call's arguments.
  absl::Duration last_timeout;
  ListQuery last_query;
  // The number of atomic reads and snapshot scans.
  int snapshots = 0;
  // What a scan returns after its last key.
  absl::Status scan_end;

  void Put(std::string key, std::string value) {
    ++revision_;
    entries[key] = {key, std::move(value), revision_, 11, revision_, {}};
  }

  Future<KeyValue> Get(std::string_view key, absl::Duration timeout, const ReadOptions&) override {
    last_timeout = timeout;
    if (!failure.ok()) return ResolvedFuture<KeyValue>(failure);
    const auto found = entries.find(std::string(key));
    if (found != entries.end()) return ResolvedFuture<KeyValue>(found->second);
    return ResolvedFuture<KeyValue>(WithKeyState(absl::NotFoundError("no such key"), StateOf(key)));
  }

  Future<Written> Set(std::string_view key, std::string_view value, const SetOptions& options,
                      absl::Duration timeout) override {
    last_timeout = timeout;
    return ResolvedFuture<Written>(Write1({std::string(key), std::string(value), options.condition, options.ttl}));
  }

  Future<Deleted> Delete(std::string_view key, const Condition&, absl::Duration) override {
    if (!failure.ok()) return ResolvedFuture<Deleted>(failure);
    const bool existed = entries.erase(std::string(key)) == 1;
    if (existed) ++revision_;
    return ResolvedFuture<Deleted>(Deleted{existed, 11, revision_});
  }

  Future<Incremented> Increment(std::string_view key, int64_t by, absl::Duration) override {
    if (!failure.ok()) return ResolvedFuture<Incremented>(failure);
    int64_t value = 0;
    const auto found = entries.find(std::string(key));
    if (found != entries.end() && !absl::SimpleAtoi(found->second.value, &value)) {
      return ResolvedFuture<Incremented>(WithKeyState(absl::FailedPreconditionError("no number"), StateOf(key)));
    }
    Put(std::string(key), std::to_string(value + by));
    return ResolvedFuture<Incremented>(Incremented{value + by, revision_, 11, revision_});
  }

  Future<Incremented> IncrementWithTtl(std::string_view key, int64_t by, absl::Duration ttl,
                                       absl::Duration timeout) override {
    const bool creates = failure.ok() && !entries.contains(std::string(key));
    Future<Incremented> sum = Increment(key, by, timeout);
    if (creates) entries.at(std::string(key)).ttl = ttl;
    return sum;
  }

  Future<std::vector<std::optional<KeyValue>>> BatchGet(const std::vector<std::string>& keys, absl::Duration) override {
    std::vector<std::optional<KeyValue>> all;
    for (const std::string& key : keys) {
      all.push_back(entries.contains(key) ? std::optional(entries.at(key)) : std::nullopt);
    }
    return ResolvedFuture<std::vector<std::optional<KeyValue>>>(std::move(all));
  }

  Future<std::vector<std::optional<KeyValue>>> GetTogether(const std::vector<std::string>& keys,
                                                           absl::Duration timeout) override {
    ++snapshots;
    return failure.ok() ? BatchGet(keys, timeout) : ResolvedFuture<std::vector<std::optional<KeyValue>>>(failure);
  }

  Future<std::vector<Written>> WriteTogether(std::vector<Write> writes, absl::Duration) override {
    std::vector<Written> all;
    for (Write& write : writes) {
      absl::StatusOr<Written> written = Write1(std::move(write));
      if (!written.ok()) return ResolvedFuture<std::vector<Written>>(written.status());
      all.push_back(*std::move(written));
    }
    return ResolvedFuture<std::vector<Written>>(std::move(all));
  }

  Future<std::vector<absl::StatusOr<Written>>> WriteEach(std::vector<Write> writes, absl::Duration timeout) override {
    last_timeout = timeout;
    std::vector<absl::StatusOr<Written>> ends;
    for (Write& write : writes) ends.push_back(Write1(std::move(write)));
    return ResolvedFuture<std::vector<absl::StatusOr<Written>>>(std::move(ends));
  }

  absl::Status Scan(const ScanQuery& query, const std::function<bool(KeyValue)>& each, absl::Duration) override {
    if (!failure.ok()) return failure;
    snapshots += query.snapshot;
    for (KeyValue entry : EntriesFrom(query)) {
      if (query.keys_only) entry.value.clear();
      if (!each(std::move(entry))) return absl::OkStatus();
    }
    return scan_end;
  }

  absl::StatusOr<uint64_t> Count(const ScanQuery& query, const std::function<void(uint64_t)>&,
                                 absl::Duration timeout) override {
    uint64_t count = 0;
    const absl::Status status = Scan(
        query, [&count](const KeyValue&) { return ++count > 0; }, timeout);
    if (!status.ok()) return status;
    return count;
  }

  absl::StatusOr<ListPage> List(const ListQuery& query, absl::Duration timeout) override {
    last_timeout = timeout;
    last_query = query;
    if (!failure.ok()) return failure;
    ListPage page;
    const size_t size = std::min<size_t>(page_limit, query.page_size == 0 ? 100 : query.page_size);
    // A token is the last key of the page before.
    for (const KeyValue& entry : EntriesFrom({query.prefix, query.page_token, query.keys_only, query.range})) {
      if (page.entries.size() == size) {
        page.next_page_token = page.entries.back().key;
        break;
      }
      page.entries.push_back(entry);
      if (query.keys_only) page.entries.back().value.clear();
    }
    return page;
  }

  absl::StatusOr<ClusterStatus> GetStatus(absl::Duration) override {
    if (!failure.ok()) return failure;
    return std::exchange(status, next_status.value_or(status));
  }

  absl::StatusOr<MemberList> ListMembers(absl::Duration timeout) override {
    last_timeout = timeout;
    if (!failure.ok()) return failure;
    return members;
  }

  Future<Written> SetTtl(std::string_view key, absl::Duration ttl, absl::Duration) override {
    const auto found = entries.find(std::string(key));
    if (found == entries.end()) {
      return ResolvedFuture<Written>(WithKeyState(absl::NotFoundError("no such key"), StateOf(key)));
    }
    found->second.ttl = ttl;
    return ResolvedFuture<Written>(Written{found->second.version = ++revision_, 11, revision_});
  }

  // tests/process/backup/backup_test.py tries the commands for backups.
  BackupApi& backup() override { std::abort(); }

  absl::Status ForgetMember(const std::string&, absl::Duration) override { return failure; }

  absl::StatusOr<ShardMapView> GetShardMap(absl::Duration) override {
    if (!failure.ok()) return failure;
    ShardMapView answer = map;
    if (!later_maps.empty()) {
      map = later_maps.front();
      later_maps.erase(later_maps.begin());
    }
    return answer;
  }

  absl::StatusOr<std::vector<NodeLoad>> DescribeNodes(absl::Duration) override {
    if (!failure.ok()) return failure;
    return loads;
  }

  absl::StatusOr<EventPage> ListEvents(const EventQuery& query, absl::Duration) override {
    if (!failure.ok()) return failure;
    EventPage page;
    page.unreachable_nodes = unreachable_nodes;
    const size_t from = query.page_token.empty() || query.page_token == "," ? 0 : std::stoul(query.page_token);
    page.events.assign(events.begin() + static_cast<std::ptrdiff_t>(from), events.end());
    page.next_page_token = std::to_string(events.size());
    return page;
  }

  absl::StatusOr<ActorPage> ListActors(const ActorQuery& query, absl::Duration) override {
    if (!failure.ok()) return failure;
    ActorPage page;
    page.unreachable_nodes = unreachable_nodes;
    for (size_t i = query.page_token.empty() ? 0 : std::stoul(query.page_token); i < actors.size(); ++i) {
      if (page.actors.size() == page_limit) {
        page.next_page_token = std::to_string(i);
        break;
      }
      const bool on_node = query.node.empty() || actors[i].node == query.node;
      if (on_node && absl::StartsWith(actors[i].name, query.name_prefix)) page.actors.push_back(actors[i]);
    }
    return page;
  }

 private:
  absl::StatusOr<Written> Write1(Write write) {
    if (!failure.ok()) return failure;
    if (!write.condition.Holds(RecordOf(write.key))) {
      return WithKeyState(absl::FailedPreconditionError("the condition does not hold"), StateOf(write.key));
    }
    const std::string key = write.key;
    Put(std::move(write.key), write.value.value_or(""));
    entries[key].ttl = write.ttl;
    return Written{revision_, 11, revision_};
  }

  std::vector<KeyValue> EntriesFrom(const ScanQuery& query) const {
    std::vector<KeyValue> found;
    const KeyRange& range = query.range;
    for (const auto& [key, entry] : entries) {
      const bool in_range = key >= range.from && (range.to.empty() || key < range.to);
      const bool is_next = query.after.empty() || (range.reverse ? key < query.after : key > query.after);
      if (in_range && is_next && absl::StartsWith(key, query.prefix)) found.push_back(entry);
    }
    if (range.reverse) std::reverse(found.begin(), found.end());
    return found;
  }

  KeyState StateOf(std::string_view key) const {
    const auto found = entries.find(std::string(key));
    if (found == entries.end()) return {false, 0, "", 0, 11, revision_};
    const KeyValue& entry = found->second;
    const bool fits = entry.value.size() <= 1024;
    return {true, entry.version, fits ? entry.value : "", entry.value.size(), 11, revision_};
  }

  std::optional<Record> RecordOf(std::string_view key) const {
    const auto found = entries.find(std::string(key));
    if (found == entries.end()) return std::nullopt;
    return Record{found->second.value, found->second.version};
  }

  uint64_t revision_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_FAKE_API_H_
