// Drives the activations of one shard, for one term in which this node leads it.
//
// An ask of an idle, non-durable actor in this process goes to its host without an Activation. One takes over if
// another call arrives, the term ends, or the result is more than a reply.
//
// Waiting writes nothing. For an actor without a host, the owner remembers only the type, and scans the due index again
// when the type's hosts change.
//
// Up to 16,384 actors are busy. From 8,192 on, other actors' reminders wait, and from 2,048 running ones of a type, its
// backlog. Both also wait for memory; see backlog_memory.h. A delivery is retried after 0.1 to 5 s, or up to 30 s
// without a host.
#ifndef TROUPE_DURABLE_ACTORS_OWNER_SHARD_OWNER_H_
#define TROUPE_DURABLE_ACTORS_OWNER_SHARD_OWNER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "actor/actor.h"
#include "cluster/tracing/tracer.h"
#include "durable/actors/owner/activation_table.h"
#include "durable/actors/owner/backlog.h"
#include "durable/actors/owner/congestion.h"
#include "durable/actors/owner/due_window.h"
#include "durable/actors/owner/full_actors.h"
#include "durable/actors/owner/owner_table.h"
#include "durable/actors/owner/shard_census.h"
#include "durable/actors/owner/status_waiters.h"
#include "durable/actors/wire_messages.h"
#include "kvstore/keyspace/limit_scale.h"

namespace troupe::durable {

struct WakeActor {
  std::string name;
  int64_t row_ms = 0;     // see Activation::Wake
  bool has_turn = false;  // in its backlog
};
// The term has ended. The owner stops once its actors that are not durable have handled their accepted tells.
struct ResignShard {
  static constexpr bool kControl = true;
};
// Commits bound how many of these are under way.
struct DueChanged {
  static constexpr bool kControl = true;
  DueWindow::Due due;
  bool present = true;
};
struct OwnerTimer {
  static constexpr bool kControl = true;
  std::function<void()> action;
};

// An error without a CallError, which makes the router try another node.
inline absl::Status NotOwnerError() { return absl::UnavailableError("the node does not lead the actor's shard"); }

class ShardOwner : public Actor<ShardOwner> {
 public:
  static constexpr bool kReentrant = true;

  // `leads` is cleared when the term ends, before the replica can commit anything in a later one.
  ShardOwner(const OwnerEnv* env, OwnerSettings settings, ShardId shard, std::shared_ptr<const std::atomic<bool>> leads,
             std::shared_ptr<ShardCensus> census);

  void Started(Context& context) { WakeDue(context); }
  void Handle(pb::OwnerCall&& call, Reply<actor::v1::Reply> reply, Context& context);
  void Handle(const WakeActor& wake, Reply<void> loaded, Context& context);
  void Handle(DueChanged changed, Context& context);
  void Handle(pb::CycleProbe probe, Context& context);
  void Handle(const OwnerTimer& timer, Context&) { timer.action(); }
  void Handle(ResignShard, Context& context);
  void Stopping(Context& context);

 private:
  using ActorPtr = std::shared_ptr<OwnedActor>;

  // Calls a method, or a function with the same parameters, unless a timer of that name fires no later.
  template <typename Action>
  void Later(const std::string& name, Duration delay, Action action, Context& context);
  // Polls for cycles of asks, changed hosts and drained inboxes, for as long as an actor waits for one of them.
  void Poll(Context& context);
  void EvictCached(Context& context);

  ActorTime TimeOf(Context& context) const;
  void Advance(const ActorPtr& actor, Context& context);
  HostsVersion HostsOf(const OwnedActor& actor) const;
  // Calls `take` with the outcome and advances the actor, unless it has been aborted.
  template <typename R, typename Take>
  void Await(const ActorPtr& actor, Future<R> future, Context& context, Take take);
  void Deliver(const ActorPtr& actor, pb::OwnerCall delivery, Context& context);
  void Abort(const ActorPtr& actor, const absl::Status& cause, Context& context);

  // shard_owner_turns.cc
  void RunTurns(const ActorPtr& actor, pb::TurnBatch&& batch, Context& context);
  // Takes the call and its reply if they can be a DirectCall.
  bool TryRunDirectly(pb::OwnerCall& call, Reply<actor::v1::Reply>& reply, Context& context);
  // `deadline` is that of the first ask.
  Future<pb::TurnResults> SendBatch(pb::TurnBatch&& batch, Instant deadline, HostDirectory::Target& target,
                                    Context& context);
  void OnTurns(OwnedActor& actor, absl::StatusOr<pb::TurnResults>&& results, Context& context);
  // Has a host run the first attempt of one of the run's steps. `results` are those that it has reported so far.
  void RunAttempt(const ActorPtr& run, pb::TurnBatch&& batch, HostDirectory::Target target, pb::TurnResults results,
                  Context& context);
  void HoldCommit(const ActorPtr& run, Context& context);
  void EndHolds(Context& context);
  void SearchCycles(Context& context);

  // shard_owner_wakes.cc
  // For reminders, for retries, and after a failover for the queues that the last owner left.
  void WakeDue(Context& context);
  void WakeLater(const std::string& actor, Duration delay, Context& context);
  void RetryWake(const std::string& actor, const absl::Status& cause, Context& context);
  // For a type's backlog, or with no type for the due window. It retries until it succeeds.
  void ScanDue(const std::string& type, const std::string& after, Context& context);
  // For an idle actor whose row in the due index has had its wake.
  void ArrangeWake(const OwnedActor& actor, HostsVersion hosts, const ActorTime& now, Context& context);
  Backlog& BacklogOf(std::string_view type);
  void SetStage(OwnedActor& actor, InboxStage stage);
  void DrainBacklog(std::string_view type, Context& context);
  void CheckInvariants(std::string_view type);

  // shard_owner_storage.cc
  // An actor with more than `max_bytes` is aborted, and its next wake reserves more.
  void Load(const ActorPtr& actor, size_t max_bytes, Reply<void> loaded, const TraceSpan& span, Context& context);
  void StartStorageIo(const ActorPtr& actor, Activation::Output& output, Context& context);
  void Commit(const ActorPtr& actor, WriteKeys commit, Context& context);
  void CheckHead(const ActorPtr& actor, Context& context);
  void ListDeadLetters(const ActorPtr& actor, Context& context);
  void OnDisksFull(const absl::Status& refusal, bool adds_data, Context& context);
  // A write that changes nothing.
  WriteKeys Barrier() const;
  void ProbeDisks(Context& context);
  void Measure(const Activation& activation, Context& context);
  void ReportFullActors(Context& context);

  // shard_owner_admin.cc
  actor::v1::Reply ReportActivity(const std::string& name, Context& context) const;
  void AwaitStatusChange(const pb::OwnerCall& call, Reply<actor::v1::Reply> reply, Context& context);
  void SweepWaiters(Context& context);

  const OwnerEnv& env_;
  const ShardId shard_;
  const LimitScale scale_;
  const std::shared_ptr<const std::atomic<bool>> leads_;
  const std::shared_ptr<ShardCensus> census_;
  ActivationTable table_;
  DiskShortage shortage_;
  FullActors full_;
  std::map<std::string, std::pair<Instant, TimerId>> timers_;
  DueWindow due_;
  size_t waking_ = 0;
  std::map<std::string, Backlog, std::less<>> backlogs_;  // by type
  Congestion congestion_{scale_};
  StatusWaiters waiters_{env_.stats, scale_};
  size_t waiter_reads_ = 0;
  // The types of which some actors wait for a change of these hosts.
  std::map<std::string, HostsVersion> awaited_hosts_;
  // The actors that may have nested asks which need further ticks.
  std::set<std::string> newly_asked_;
  // The runs that have held a commit since the last EndHolds.
  std::vector<std::weak_ptr<OwnedActor>> held_;
  // The shard's clock at the latest load.
  uint64_t shard_clock_ = 0;
  Instant shard_clock_read_;
  bool sweeps_waiters_ = false;
  bool drains_backlog_ = false;
  bool has_waiting_actors_ = false;
  bool has_run_turns_ = false;
};

template <typename Action>
void ShardOwner::Later(const std::string& name, Duration delay, Action action, Context& context) {
  const auto [timer, is_new] = timers_.try_emplace(name);
  if (!is_new && timer->second.first <= context.Now() + delay) return;
  if (!is_new) context.Cancel(timer->second.second);
  OwnerTimer message{[this, name, action = std::move(action), context]() mutable {
    if (timers_.erase(name) > 0) std::invoke(action, *this, context);
  }};
  timer->second = {context.Now() + delay, context.After(delay, std::move(message))};
}

template <typename R, typename Take>
void ShardOwner::Await(const ActorPtr& actor, Future<R> future, Context& context, Take take) {
  context.Then(std::move(future), [this, actor, context, take = std::move(take)](Outcome<R>&& outcome) mutable {
    if (actor->aborted) return;
    const absl::Status taken = take(actor->activation, std::move(outcome));
    if (actor->retired) return;  // a read can outlast the call that needed it
    taken.ok() ? Advance(actor, context) : Abort(actor, taken, context);
  });
}

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_OWNER_SHARD_OWNER_H_
