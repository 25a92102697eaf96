// The rules of a workflow's run, as a pure state machine. It takes messages, outcomes and a replay's commands with
// their times, and gives the records to store and the requests to send. docs/internals/workflows.md explains the rules.
//
// Read next: run_messages.h, and durable/actors/activation/run_driver.h.
#ifndef TROUPE_DURABLE_WORKFLOWS_RUN_MACHINE_H_
#define TROUPE_DURABLE_WORKFLOWS_RUN_MACHINE_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "durable/workflows/run_log.h"

namespace troupe::durable {

// For a run's input, results and signals together, and again for its own result.
inline constexpr size_t kMaxRunDataBytes = 768 << 10;
inline constexpr size_t kMaxStepArgumentBytes = 511 << 10;
inline constexpr size_t kMaxEntryNameBytes = 128;

using RunCommands = google::protobuf::RepeatedPtrField<actor::v1::RunCommand>;

inline bool HasFinished(actor::v1::Run::Status status) { return status >= actor::v1::Run::COMPLETED; }
inline bool EndsFunction(const actor::v1::RunCommand& command) {
  return command.has_return_json() || command.has_fail() || command.has_restart();
}
// Cuts a text that is longer than this, between two characters.
void ShortenText(std::string& text, size_t max_bytes);

class RunMachine {
 public:
  // The request of a call or a child, without its payload.
  struct Request {
    uint32_t entry = 0;
    bool is_child = false;
    bool was_sent_before = false;  // a retry sends it again
    bool cancels_child = false;    // that retry passes a pending cancellation on
    std::string target;
    std::string context_json;
    std::string id;
  };
  // What the owner must store, besides stored().
  struct Changes {
    bool drops_pages = false;  // those that were stored before
    std::vector<std::string> pages;
  };

  // Without the last two arguments, nothing is stored of the run yet. `log` has the pages and `stored.recent`.
  explicit RunMachine(std::string name, pb::StoredRun stored = {}, RunLog log = {})
      : name_(std::move(name)), stored_(std::move(stored)), log_(std::move(log)) {}
  // For a run that has just been converted from release 0.7, so that none of its records is stored.
  void AdoptConverted(int64_t now_ms);
  // For how long a run is kept once it has finished.
  void set_keep_ms(uint64_t keep_ms) { stored_.set_keep_ms(keep_ms); }
  // For a run that has accepted a `start` as the child of that run.
  void SetParent(const std::string& parent) { mutable_stored().set_parent(parent); }

  // An error changes nothing. Signal and Cancel return false if the run drops the message.
  absl::Status Start(std::string_view input_json, const std::string& message_id, int64_t now_ms);
  absl::StatusOr<bool> Signal(const std::string& name, std::string_view json, int64_t now_ms);
  bool Cancel(bool withdraw, int64_t now_ms);
  absl::Status Retry(std::optional<uint32_t> from_entry, int64_t now_ms);
  // `outcome` has its entry, and its JSON or its error. It is ignored unless that entry has an open request.
  void OnOutcome(RunOutcome outcome, int64_t now_ms);
  // A child that has answered with an error says whether it owes a compensation. It is ignored for any other actor.
  void OnChildOwes(const std::string& child, bool owes);
  // No outcome is under way. Release 0.7 has dropped those that came after a run had failed, and a retry would wait
  // for them.
  void FinishDroppedCalls(int64_t now_ms);
  // Finishes the timers that are due.
  void OnTime(int64_t now_ms);

  // Whether these commands, each of which is valid, fit the history.
  absl::Status CheckCommands(const RunCommands& commands) const;
  // Applies the commands of a replay that has seen the first `seen` outcomes.
  std::vector<Request> OnCommands(const RunCommands& commands, bool more, uint32_t seen, int64_t now_ms);
  // No worker can decode the input of this new run.
  void RejectInput(const std::string& message, int64_t now_ms);

  // Withdraws all calls and children, and ends the replays.
  void BeginDeletion();
  // The next request whose withdrawal the owner must send.
  std::optional<Request> TakeWithdrawal();
  // Gives nothing if nothing has changed since the last call.
  std::optional<Changes> TakeChanges();

  const std::string& name() const { return name_; }
  const pb::StoredRun& stored() const { return stored_; }
  const RunLog& log() const { return log_; }
  bool exists() const { return stored_.status() != actor::v1::Run::STATUS_UNSPECIFIED; }
  bool running() const { return stored_.status() == actor::v1::Run::RUNNING && !stored_.deleting(); }
  bool is_new() const { return running() && IsNewRun(stored_); }
  bool needs_replay() const;
  // Whether it has failed in the middle of a compensation, which a retry can finish, or has a child that has.
  bool OwesCompensation() const;
  // Whether stored().due_ms has come. A running run then has a timer to finish, and any other must be deleted.
  bool IsDue(int64_t now_ms) const { return stored_.due_ms() != 0 && stored_.due_ms() <= now_ms; }
  void CheckInvariants() const;

 private:
  // Whether a timer that is due may wait for the function; see Settle.
  enum class Timers : uint8_t { kMayWait, kFinish };

  pb::StoredRun& mutable_stored() {
    changed_ = true;
    return stored_;
  }
  bool cancel_pending() const { return stored_.cancels() > stored_.cancels_raised(); }
  bool HasSpaceFor(size_t bytes) const { return log_.bytes() + bytes <= kMaxRunDataBytes; }
  Request RequestOf(uint32_t entry) const;

  void Record(pb::RunRecord record);
  // Starts an empty history, and returns the old one.
  RunLog ReplaceHistory();
  // Starts a new history with this input, and with these signals of the old one.
  absl::Status Begin(std::string_view input_json, const std::set<uint32_t>& signals, int64_t now_ms);
  void Finish(RunOutcome outcome, int64_t time_ms, std::optional<uint32_t> signal = std::nullopt);
  void FinishCancelled(uint32_t entry, int64_t now_ms, bool may_have_run = false);
  // Finishes the waits that have a signal and the timers that are due, and finds the time of the next timer.
  void Settle(int64_t now_ms, Timers timers);
  void Withdraw(uint32_t entry);
  void RecordWithdrawn(uint32_t entry);

  // Returns the request that must be sent, if any.
  std::optional<Request> Make(const actor::v1::RunCommand::Make& make, int64_t now_ms);
  // Adds the entry to the history, or records that an unsent one is sent. Ends the wait that it replaces.
  void RecordEntry(const actor::v1::RunCommand::Make& make, int64_t now_ms);
  // Gives the request of a recorded call or child. Finishes an entry that must not begin, and leaves a wait open.
  std::optional<Request> RequestOrFinish(const actor::v1::RunCommand::Make& make, bool was_sent_before, int64_t now_ms);
  void Restart(const actor::v1::RunCommand::Restart& restart, int64_t now_ms);
  void Fail(const actor::v1::RunCommand::Fail& fail, int64_t now_ms);
  void End(actor::v1::Run::Status status, int64_t now_ms);

  // run_retry.cc
  absl::Status RetryRefusal(const std::string& why) const;
  absl::Status CheckPlainRetry() const;
  absl::Status CheckRewind(uint32_t from_entry) const;
  void Rewind(std::optional<uint32_t> from_entry, int64_t now_ms);

  const std::string name_;
  pb::StoredRun stored_;
  RunLog log_;
  bool changed_ = false;
  Changes changes_;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_WORKFLOWS_RUN_MACHINE_H_
