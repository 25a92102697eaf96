// The history of a workflow's run in memory: its records, and the entries and signals that follow from them. Pure.
#ifndef TROUPE_DURABLE_WORKFLOWS_RUN_LOG_H_
#define TROUPE_DURABLE_WORKFLOWS_RUN_LOG_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "troupe/internal/v1/actor_rows.pb.h"

namespace troupe::durable {

namespace pb = troupe::internal::v1;

using RunOutcome = actor::v1::RunHistory::Outcome;
using RunEntryKind = actor::v1::Run::Entry::Kind;

// Whether such an entry sends a request, as a call or a child does.
inline bool SendsRequest(RunEntryKind kind) {
  return kind == actor::v1::Run::Entry::CALL || kind == actor::v1::Run::Entry::CHILD;
}

// Whether no worker has accepted the run's input yet.
inline bool IsNewRun(const pb::StoredRun& run) { return !run.has_seen() && run.epoch() == 0; }

class RunLog {
 public:
  struct Entry {
    const pb::RunRecord::Made* made = nullptr;
    const RunOutcome* outcome = nullptr;
    std::optional<uint32_t> signal = std::nullopt;  // the one that has finished this wait
    bool withdrawn = false;
    bool replaced = false;  // by a later wait, so its `signal` is no longer its own
    // For a child that has failed: it owes a compensation.
    bool child_owes = false;
  };

  RunLog() = default;
  RunLog(RunLog&&) noexcept = default;
  RunLog& operator=(RunLog&&) noexcept = default;

  // These return false if a record does not fit those before it.
  bool Append(pb::RunRecord record);
  bool AppendPage(const std::string& page);

  const std::deque<pb::RunRecord>& records() const { return records_; }
  // The size of the stored records.
  size_t bytes() const { return bytes_; }

  const actor::v1::RunHistory::Beginning& beginning() const { return *beginning_; }
  const std::vector<Entry>& entries() const { return entries_; }
  // These three hold positions in entries(). The first is in the order of the outcomes.
  const std::vector<uint32_t>& finished() const { return finished_; }
  const std::set<uint32_t>& open_waits() const { return open_waits_; }  // with the sleeps
  const std::set<uint32_t>& open_calls() const { return open_calls_; }  // with the children
  bool IsFailedChild(uint32_t position) const;
  // The result of a finished entry, or its signal's value.
  const std::string& ValueOf(const Entry& entry) const;

  // Signals are numbered in the order of their arrival.
  const pb::RunRecord::Signal& signal(uint32_t number) const { return *signals_[number]; }
  const std::set<uint32_t>& unread() const { return unread_; }
  // The oldest unread signal of this name whose number is at least `from`.
  std::optional<uint32_t> FindUnread(std::string_view name, uint32_t from) const;

 private:
  bool AddEntry(const pb::RunRecord::Made& made);
  bool Finish(const pb::RunRecord& record);
  void MarkUnread(uint32_t number);

  // The other members point into these.
  std::deque<pb::RunRecord> records_;
  size_t bytes_ = 0;
  const actor::v1::RunHistory::Beginning* beginning_ = &actor::v1::RunHistory::Beginning::default_instance();
  std::vector<Entry> entries_;
  std::vector<uint32_t> finished_;
  std::set<uint32_t> open_waits_;
  std::set<uint32_t> open_calls_;
  std::vector<const pb::RunRecord::Signal*> signals_;
  std::set<uint32_t> unread_;
  std::set<std::pair<std::string_view, uint32_t>> unread_by_name_;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_WORKFLOWS_RUN_LOG_H_
