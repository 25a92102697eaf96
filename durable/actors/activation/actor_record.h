// An actor's rows as its owner sees them: with the writes that are not committed yet. Pure.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_ACTOR_RECORD_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_ACTOR_RECORD_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "durable/actors/activation/commit_queue.h"
#include "durable/actors/activation/owner_settings.h"
#include "durable/actors/rows/actor_rows.h"
#include "durable/actors/type_stats.h"

namespace troupe::durable {

struct RowRead {
  std::string key;
  uint64_t id = 0;
  // Any replica that has this revision may serve it. 0 asks for a linearizable read.
  uint64_t min_revision = 0;
};

// A linearizable read of numbered rows that hold messages.
struct PageRead {
  std::string prefix;
  uint64_t from = 0;
  size_t limit = 0;
  size_t max_bytes = SIZE_MAX;  // The first row is read whatever its size.
};

// What an owner knows of its shard's disks. While they are full, changes that would be refused are not made, since a
// refused commit would also fail the reads and deletes that share it.
struct DiskShortage {
  absl::Status refusal;  // OK while there is space
  bool total = false;    // even the reserve is used up

  bool Allows(bool adds_data) const { return refusal.ok() || (!adds_data && !total); }
};

class ActorRecord {
 public:
  using Row = std::optional<std::string>;

  ActorRecord(std::string name, OwnerIdentity& owner, TypeStats& stats)
      : name_(std::move(name)), keys_(name_), owner_(owner), stats_(stats) {}

  void Load(pb::ActorHead head, uint64_t version);

  const std::string& name() const { return name_; }
  const ActorKeys& keys() const { return keys_; }
  const OwnerSettings& settings() const { return owner_.settings; }
  TypeStats& stats() const { return stats_; }
  CommitQueue& commits() { return commits_; }
  const CommitQueue& commits() const { return commits_; }

  uint64_t owner_token() const { return owner_.token; }
  // A number that the owner gives out only once.
  uint64_t TakeNumber() { return ++owner_.last_number; }
  // Gives a message for the actor `target` its ID, unless it has one.
  void AssignId(pb::QueuedMessage& message, const std::string& target);

  // As in ClusterMap.
  uint64_t number_floor() const { return number_floor_; }
  void set_number_floor(uint64_t floor) { number_floor_ = floor; }

  const DiskShortage& shortage() const { return shortage_; }
  void set_shortage(const DiskShortage& shortage) { shortage_ = shortage; }
  // To be called before a change. Gives the error for its caller if the disks have no space for it.
  absl::Status AdmitChange(bool adds_data);
  // Whether the actor handles this message on a full disk, whatever it changes.
  bool MayUseDiskReserve(const actor::v1::Call& call) const;

  const pb::ActorHead& head() const { return head_; }
  pb::ActorHead& mutable_head() {
    commits_.MarkHeadChanged();
    return head_;
  }
  void Put(std::string key, std::string value) {
    commits_.Write({std::move(key), SystemKind::kActor}, std::move(value));
  }
  void Delete(std::string key) { commits_.Write({std::move(key), SystemKind::kActor}, std::nullopt); }
  // Moves the actor's row in the due index; 0 removes it.
  void SetDue(int64_t due_ms);
  // These write nothing if the actor is already so, or if the disks have no space for it.
  void MarkSuspended(const absl::Status& error, const ActorTime& now);
  void ClearSuspension();

  // Null until the row has been read, which this requests. The row is cached until Forget.
  const Row* Fetch(const std::string& key, uint64_t min_revision = 0);
  // Data rows change only with the head. So the local replica can serve them: if they are newer than this record, the
  // fence fails before any caller gets a result.
  const Row* FetchData(uint64_t row) { return Fetch(keys_.Data(row), commits_.version()); }
  void Forget(const std::string& key) { fetched_.erase(key); }
  bool has_fetched() const { return !fetched_.empty(); }
  std::vector<RowRead> TakeReads() { return std::exchange(reads_, {}); }
  void OnRead(const RowRead& read, Row row);

  WriteKeys BeginCommit(const ActorTime& now);
  // A commit that deletes the head.
  WriteKeys BeginRemoval();
  void OnCommitted(uint64_t version);

 private:
  struct Fetched {
    uint64_t read = 0;  // 0 once it has returned
    Row row;
  };

  const std::string name_;
  const ActorKeys keys_;
  OwnerIdentity& owner_;
  TypeStats& stats_;
  pb::ActorHead head_;
  CommitQueue commits_;
  uint64_t number_floor_ = 0;
  DiskShortage shortage_;
  std::map<std::string, Fetched> fetched_;
  std::vector<RowRead> reads_;
  uint64_t last_read_ = 0;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_ACTOR_RECORD_H_
