// The calls that an actor has received and not carried out yet, in the order of their arrival. Pure.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_WAITING_CALLS_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_WAITING_CALLS_H_

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "actor/message/future.h"
#include "durable/actors/activation/actor_record.h"
#include "durable/actors/activation/inbox.h"
#include "durable/actors/wire_messages.h"

namespace troupe::durable {

class Deletion;
class RunDriver;
class TurnRunner;

struct WaitingCall {
  pb::OwnerCall call;
  Reply<actor::v1::Reply> reply;
  size_t bytes = 0;
  // For an ask: the last message that the inbox had when it arrived. That one and all before it run first.
  uint64_t after_inbox = 0;
  uint64_t number = 0;  // unique at its owner, once it has been in a batch
  // The batches that have had this ask, without those whose host has confirmed that the ask's handler never started.
  uint32_t possible_starts = 0;
  // See cycle_probes.h.
  uint8_t cycle_ticks = 0;
  bool at_host = false;
  bool failed_in_cycle = false;

  // What counts towards kMaxQueueBytes.
  static size_t BytesOf(const pb::OwnerCall& call);
  // Whether users' code may have run for this durable ask, so that no error may say that it was not delivered.
  bool HandlerMayHaveRun() const;
  // The tell of an actor that is not durable is acknowledged when it arrives.
  bool abandoned() const { return !reply.awaited() && (call.durable() || call.kind() != pb::OwnerCall::TELL); }
};

class WaitingCalls {
 public:
  using List = std::list<WaitingCall>;

  explicit WaitingCalls(ActorRecord& record) : record_(record) {}

  // Rejects the call if too many wait.
  void Add(WaitingCall&& call);
  // Passes the asks that need a turn on to asks(), and carries out all other calls, while the open batch has space.
  void Admit(Inbox& inbox, TurnRunner& turns, Deletion& deletion, RunDriver& run, const ActorTime& now);

  // Those that need a turn, including those that have begun it.
  List& asks() { return asks_; }
  const List& asks() const { return asks_; }
  // The one of those for which most actors wait; null if there is no ask.
  const pb::OwnerCall* DeepestAsk() const;
  // The asks that other actors wait for, including those that are not admitted yet.
  std::vector<WaitingCall*> NestedAsks();
  // Removes an ask. A durable actor replies after the next commit or check of its head.
  List::iterator Finish(List::iterator ask, CallResult&& result) { return Finish(asks_, ask, std::move(result)); }
  List::iterator Fail(List::iterator ask, const absl::Status& error) { return Fail(asks_, ask, error); }
  void FailAll(const absl::Status& error);

  bool has_arrivals() const { return !arrivals_.empty(); }
  bool empty() const { return arrivals_.empty() && asks_.empty(); }

 private:
  List::iterator Finish(List& list, List::iterator call, CallResult&& result);
  List::iterator Fail(List& list, List::iterator call, const absl::Status& error);
  List::iterator Remove(List& list, List::iterator call);
  // The row besides the head that a call without a receipt may need.
  std::string RowOf(const pb::OwnerCall& call) const;

  ActorRecord& record_;
  List arrivals_;
  List asks_;
  size_t bytes_ = 0;
  size_t nested_ = 0;
  size_t unprepared_ = 0;  // the last of the arrivals, whose rows were not requested yet
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_WAITING_CALLS_H_
