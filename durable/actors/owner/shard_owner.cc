#include "durable/actors/owner/shard_owner.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "durable/actors/activation/cycle_probes.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/actor_reader.h"
#include "durable/actors/hosts/host_directory.h"
#include "durable/actors/hosts/turn_spans.h"
#include "durable/actors/owner/tell_sender.h"
#include "durable/actors/owner/virtual_router.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/leases/shard_scan.h"
#include "kvstore/service/router.h"
#include "kvstore/store/task_runner.h"

namespace troupe::durable {
namespace {

// Beyond these numbers of busy actors, the owner takes no further wakes, and no further calls.
constexpr size_t kMaxBusyForWakes = 8192;
constexpr size_t kMaxBusyActors = 16384;
// Limits the rate at which actors are loaded from the due index.
constexpr size_t kMaxConcurrentWakes = 8;
constexpr Duration kWakeRetryPause = absl::Milliseconds(200);
constexpr Duration kVersionPollInterval = absl::Seconds(5);
// A wall clock that jumps ahead is noticed within this time.
constexpr Duration kLongestWakeTimer = absl::Seconds(10);
// The actors of a type that may wait at hosts with stored messages: from all shards, and at least from each.
constexpr size_t kBacklogWindow = 1024;
constexpr size_t kMinBacklogWindowOfShard = 8;
constexpr Duration kCacheTickInterval = absl::Seconds(5);
constexpr Duration kDiskProbeInterval = absl::Milliseconds(500);
// After an error that will last, such as a full disk or a damaged row.
constexpr Duration kSlowWakeDelay = absl::Seconds(2);

absl::Status FencedError() { return absl::AbortedError("the actor has changed since it was loaded"); }

// What the callers of an actor get when its storage fails. Routers retry HOST_UNAVAILABLE.
absl::Status StorageFailure(const std::string& actor, const absl::Status& cause) {
  CallError::Reason reason = CallError::HOST_UNAVAILABLE;
  // On a full disk, the retries of reads and deletes succeed.
  if (absl::IsResourceExhausted(cause) && !IsDiskFull(cause)) reason = CallError::OVERLOADED;
  if (absl::IsDataLoss(cause)) reason = CallError::SUSPENDED;
  return Undelivered(reason, absl::StrCat("the shard of ", actor, " cannot serve it (", cause.message(), ")"));
}

std::vector<std::string> KeysOfPage(const ScanResult& page) {
  std::vector<std::string> keys(page.entries.size());
  std::ranges::transform(page.entries, keys.begin(), &KeyRecord::key);
  return keys;
}

}  // namespace

ShardOwner::ShardOwner(const OwnerEnv* env, OwnerSettings settings, ShardId shard,
                       std::shared_ptr<const std::atomic<bool>> leads, std::shared_ptr<ShardCensus> census)
    : env_(*env),
      shard_(shard),
      leads_(std::move(leads)),
      census_(std::move(census)),
      table_(env->new_token(), settings, env->stats, env->memory) {}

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

ActorTime ShardOwner::TimeOf(Context& context) const {
  const auto elapsed_ms = static_cast<uint64_t>((context.Now().nanos() - shard_clock_read_.nanos()) / 1'000'000);
  return {absl::ToUnixMillis(env_.router.executor().WallTime()), shard_clock_ + elapsed_ms};
}

void ShardOwner::Handle(pb::OwnerCall call, Reply<actor::v1::Reply> reply, Context& context) {
  if (!*leads_) return reply(NotOwnerError());
  if (call.kind() == pb::OwnerCall::ACTIVITY) return reply(ReportActivity(call.call().actor(), context));
  if (call.kind() == pb::OwnerCall::AWAIT_IDLE) return AwaitIdle(call, std::move(reply), context);
  if (call.kind() == pb::OwnerCall::PAUSE || call.kind() == pb::OwnerCall::RESUME) {
    context.self().Forward(GateCall{std::move(call)}, std::move(reply));
    return;
  }
  std::shared_ptr<void> hold;
  if (call.kind() == pb::OwnerCall::DELIVER) {
    hold = gate_.Admit(context.Now());
    if (hold == nullptr) return reply(Undelivered(CallError::OVERLOADED, "deliveries are paused for a backup"));
  }
  const bool cancels = call.kind() == pb::OwnerCall::DELETE && table_.busy().contains(call.call().actor());
  if (table_.busy().size() >= kMaxBusyActors && !cancels) {
    return reply(
        Undelivered(CallError::OVERLOADED, absl::StrCat("shard ", shard_, " has too many busy actors: retry later")));
  }
  const ActivationTable::Found found = table_.Use(call.call().actor(), call.durable());
  if (found.actor->activation.durable() != call.durable()) {
    return reply(Undelivered(CallError::HOST_UNAVAILABLE, "the nodes disagree on whether the actor is durable"));
  }
  const TraceSpan load =
      found.needs_load ? env_.router.tracer().Start(TraceContextOf(call.call()), "actor.load") : TraceSpan();
  if (!call.callers().empty()) {
    Later("poll", kCycleTickInterval, &ShardOwner::Poll, context);
    newly_asked_.insert(found.actor->name());
  }
  found.actor->activation.Add({std::move(call), std::move(reply), std::move(hold)});
  found.needs_load ? Load(found.actor, {}, load, context) : Advance(found.actor, context);
}

void ShardOwner::Poll(Context& context) {
  SearchCycles(context);
  const auto changed = [this](const auto& type) { return env_.hosts.VersionOf(type.first) != type.second; };
  if (std::erase_if(awaited_hosts_, changed) > 0) due_.Rescan();
  WakeDue(context);
  for (const std::string& name : congestion_.BeginChecks()) {
    pb::OwnerCall nothing;
    nothing.set_kind(pb::OwnerCall::DELIVER);
    nothing.mutable_call()->set_actor(name);
    context.Then(env_.calls.Route(std::move(nothing), kDefaultTimeout), [this, context, name](const CallResult& reply) {
      congestion_.OnChecked(name, /*drained=*/reply.ok() && reply->json() != name, context.Now());
    });
  }
  if (newly_asked_.empty() && awaited_hosts_.empty() && congestion_.empty()) return;
  Later("poll", kCycleTickInterval, &ShardOwner::Poll, context);
}

void ShardOwner::SearchCycles(Context& context) {
  std::erase_if(newly_asked_, [&](const std::string& name) {
    const auto found = table_.busy().find(name);
    if (found == table_.busy().end()) return true;
    Activation& actor = found->second->activation;
    StartedSearches started = StartCycleSearches(name, actor.NestedAsks(), actor.running_ask(), context.Now());
    for (pb::CycleProbe& probe : started.probes) env_.calls.Probe(std::move(probe));
    return !started.needs_tick;
  });
}

void ShardOwner::Handle(pb::CycleProbe probe, Context& context) {
  const auto found = table_.busy().find(probe.actor());
  if (found == table_.busy().end() || !found->second->activation.has_turns_at_host()) return;
  const ActorPtr actor = found->second;
  if (probe.delayed()) return actor->activation.OnAskDelayed();
  pb::HostQuery query;
  query.set_actor(probe.actor());
  query.set_progress(true);
  const bool in_doubt = std::ranges::any_of(actor->activation.NestedAsks(), &WaitingCall::at_host);
  context.Then(in_doubt ? env_.hosts.QueryNode(actor->target.node, query, kDefaultTimeout)
                        : ResolvedFuture<pb::HostReport>(pb::HostReport()),
               [=, this, probe = std::move(probe)](const Outcome<pb::HostReport>& report) mutable {
                 if (report.ok() && !report->owner_is_behind()) {
                   for (auto& next : FollowCycleProbe(probe, actor->activation.NestedAsks()))
                     env_.calls.Probe(std::move(next));
                 } else if (probe.retries() < kMaxProbeRetries) {
                   probe.set_retries(probe.retries() + 1);
                   context.After(kCycleTickInterval, std::move(probe));
                 }
               });
}

void ShardOwner::Handle(DueChanged changed, Context& context) {
  changed.present ? due_.Insert(std::move(changed.due)) : due_.Erase(changed.due.key);
  WakeDue(context);
}

void ShardOwner::WakeDue(Context& context) {
  if (!*leads_) return;
  if (table_.busy().size() >= kMaxBusyForWakes) return Later("due", kWakeRetryPause, &ShardOwner::WakeDue, context);
  const int64_t now_ms = TimeOf(context).wall_ms;
  while (const std::optional<DueWindow::Due> due = waking_ < kMaxConcurrentWakes ? due_.Pop(now_ms) : std::nullopt) {
    WakeActor wake{ActorOfKey(due->key).value_or(""), due->is_row ? TimeOfDueKey(due->key) : 0};
    if (wake.name.empty()) continue;
    ++waking_;
    context.Then(context.self().Ask(wake, 2 * kDefaultTimeout),
                 [this, context, wake](const absl::Status& woken) mutable {
                   --waking_;
                   if (!woken.ok()) WakeLater(wake.name, absl::Seconds(1), context);
                   WakeDue(context);
                 });
  }
  if (const std::optional<std::string> after = due_.BeginScan()) ScanDue("", *after, context);
  const Duration delay = std::min(absl::Milliseconds(due_.NextTime() - now_ms), kLongestWakeTimer);
  if (delay > absl::ZeroDuration()) Later("due", delay, &ShardOwner::WakeDue, context);
}

void ShardOwner::WakeLater(const std::string& actor, Duration delay, Context& context) {
  // No row of this actor sorts before this key. If the window drops it, a scan will find the row.
  const DueChanged hint{{ActorKeys(actor).Due(kDueNow)}};
  Later(
      actor, delay, [hint](ShardOwner& self, Context& later) { self.Handle(hint, later); }, context);
}

void ShardOwner::ScanDue(const std::string& type, const std::string& after, Context& context) {
  const auto retry = [type, after](ShardOwner& self, Context& later) { self.ScanDue(type, after, later); };
  // The map may be behind, so an older version does not prove that the index is empty.
  if (const auto map = env_.router.routes().shared_map(); map->version < kActorsVersion) {
    return Later("scan " + type, map->epoch == 0 ? kWakeRetryPause : kVersionPollInterval, retry, context);
  }
  const std::string prefix = type.empty() ? "" : BacklogPrefix(type);
  ScanShard scan =
      ScanOfActorRows(prefix, std::max(after, prefix), type.empty() ? DueWindow::kKeysPerScan : Backlog::kMaxNames);
  scan.request.kind = SystemKind::kActorDue;
  context.Then(env_.router.Scan(shard_, scan, kDefaultTimeout), [=, this](Outcome<ScanResult> page) mutable {
    if (!page.ok()) return Later("scan " + type, kWakeRetryPause, retry, context);
    const std::vector<std::string> keys = KeysOfPage(*page);
    type.empty() ? due_.OnScanned(keys, page->more) : BacklogOf(type).OnScanned(keys, page->more);
    type.empty() ? WakeDue(context) : DrainBacklog(type, context);
  });
}

void ShardOwner::Handle(const WakeActor& wake, Reply<void> loaded, Context& context) {
  if (!*leads_) return loaded(NotOwnerError());
  const bool needs_place = wake.row_ms == kDueForPlace && !table_.busy().contains(wake.name);
  if (Backlog& backlog = BacklogOf(TypeOfActor(wake.name)); needs_place && !wake.has_turn && !backlog.open()) {
    backlog.Push(wake.name);
    return loaded(absl::OkStatus());
  }
  const ActivationTable::Found found = table_.Use(wake.name, /*durable=*/true);
  if (!found.actor->activation.durable()) return loaded(absl::FailedPreconditionError("the actor is not durable"));
  found.actor->woken = true;
  if (needs_place || wake.has_turn) SetStage(*found.actor, InboxStage::kAwaitsPlace);
  found.actor->activation.Wake(wake.row_ms);
  if (found.needs_load) return Load(found.actor, std::move(loaded), TraceSpan(), context);
  loaded(absl::OkStatus());
  Advance(found.actor, context);
}

template <typename R, typename Take>
void ShardOwner::Await(const ActorPtr& actor, Future<R> future, Context& context, Take take) {
  context.Then(std::move(future), [this, actor, context, take = std::move(take)](Outcome<R> outcome) mutable {
    if (actor->aborted) return;
    const absl::Status taken = take(actor->activation, std::move(outcome));
    taken.ok() ? Advance(actor, context) : Abort(actor, taken, context);
  });
}

void ShardOwner::Load(const ActorPtr& actor, Reply<void> loaded, const TraceSpan& span, Context& context) {
  span.SetAttribute("troupe.actor", actor->name());
  const Instant deadline = context.Now() + kDefaultTimeout;
  Await(actor, env_.runner.Start(LoadActor(env_.router, actor->name(), deadline), deadline), context,
        [this, context, span, loaded = std::move(loaded)](Activation& activation,
                                                          absl::StatusOr<LoadedActor> stored) mutable {
          span.End(stored.status());
          loaded(absl::OkStatus());  // after a failure, Abort arranges the next wake
          if (!stored.ok()) return stored.status();
          shard_clock_ = stored->shard_clock;
          shard_clock_read_ = context.Now();
          activation.Load(*std::move(stored), env_.hosts.FindLocal(TypeOfActor(activation.record().name())) != nullptr);
          return absl::OkStatus();
        });
}

void ShardOwner::Advance(const ActorPtr& actor, Context& context) {
  if (actor->activation.durable() && !*leads_) return Abort(actor, NotOwnerError(), context);
  if (!actor->activation.loaded()) return;
  const ActorTime now = TimeOf(context);
  const HostsVersion hosts = HostsOf(*actor);
  const std::string_view type = TypeOfActor(actor->name());
  OwnerSettings& settings = table_.settings();
  if (settings.cluster_version < kNewestClusterVersion)
    settings.cluster_version = env_.router.routes().shared_map()->version;
  ActorConditions conditions{shortage_, hosts, actor->stage != InboxStage::kAwaitsPlace && !BacklogOf(type).open(),
                             !*leads_};
  if (!congestion_.empty()) conditions.congested = congestion_.CongestedBy(actor->name(), context.Now());
  Activation::Output output = actor->activation.Advance(now, conditions);
  if (settings.checks_invariants) actor->activation.CheckInvariants(now);
  SetStage(*actor, actor->activation.stage(now));
  if (output.withdraws) env_.hosts.Withdraw(actor->target, actor->name(), table_.owner());
  if (output.drops_instance) env_.hosts.DropInstance(actor->name());
  const pb::ActorHead& head = actor->activation.record().head();
  const ShardCensus::Waiting waiting = ShardCensus::Waiting::Of(head, now.wall_ms, settings.queue_limit);
  if (waiting.any() || has_waiting_actors_) has_waiting_actors_ = census_->SetWaiting(actor->name(), waiting);
  if (output.turns.has_value()) RunTurns(actor, *std::move(output.turns), context);
  for (const PageRead& read : output.pages) {
    const Instant deadline = context.Now() + kDefaultTimeout;
    Await(actor, env_.runner.Start(ReadQueue(env_.router, read.prefix, read.from, read.limit, deadline), deadline),
          context, [read](Activation& activation, auto page) {
            return page.ok() ? activation.OnPage(read, *std::move(page)) : page.status();
          });
  }
  if (output.commit.has_value()) Commit(actor, *std::move(output.commit), context);
  if (output.check) CheckHead(actor, context);
  if (output.lists_dead_letters) ListDeadLetters(actor, context);
  for (const RowRead& read : output.reads) {
    ReadKey request{.key = read.key, .freshness = {.min_revision = read.min_revision}, .kind = SystemKind::kActor};
    Await(actor, env_.router.Read(std::move(request), kDefaultTimeout), context,
          [read](Activation& activation, absl::StatusOr<KeyReading> reading) {
            if (!reading.ok()) return reading.status();
            std::optional<Record>& row = reading->record;
            activation.OnRead(read, row.has_value() ? std::optional(std::move(row->value)) : std::nullopt);
            return absl::OkStatus();
          });
  }
  for (pb::OwnerCall& delivery : output.deliveries) Deliver(actor, std::move(delivery), context);
  for (actor::v1::Call& tell : output.tells) {
    env_.tells.Send(actor->name(), std::move(tell), actor->activation.record().stats());
  }
  if (output.wake_ms != 0) Handle(DueChanged{{ActorKeys(actor->name()).Due(output.wake_ms)}}, context);
  waiters_.ReleaseIfIdle(actor->activation, now);
  if (actor->activation.idle(now)) {
    if (actor->activation.overdue(now) && actor->stage != InboxStage::kInBacklog)
      ArrangeWake(*actor, hosts, now, context);
    const bool has_timer = table_.has_cached();
    table_.Retire(actor, context.Now());
    if (!has_timer && table_.has_cached()) Later("cache", kCacheTickInterval, &ShardOwner::EvictCached, context);
    if (!*leads_ && table_.busy().empty()) context.Stop();
  }
  DrainBacklog(type, context);
}

void ShardOwner::RunTurns(const ActorPtr& actor, pb::TurnBatch batch, Context& context) {
  has_run_turns_ = true;
  batch.set_shard(shard_);
  batch.set_term(census_->term());
  if (const Instant deadline = actor->activation.first_deadline(); deadline != Instant::Never()) {
    batch.set_max_wait_ms(
        static_cast<uint32_t>(std::max<int64_t>(0, deadline.nanos() - context.Now().nanos()) / 1'000'000 + 1));
  }
  Await(actor, env_.hosts.Run(std::move(batch), actor->target), context,
        [this, context, &owned = *actor](Activation& activation, absl::StatusOr<pb::TurnResults> results) mutable {
          if (results.ok() && !results->results().empty()) SetStage(owned, InboxStage::kNone);  // it has had its turn
          if (results.ok() && owned.target.endpoint)
            results->mutable_host()->set_node(owned.target.node);  // for release 0.4
          const std::shared_ptr<const pb::HostId> before = activation.instance().host;
          activation.OnTurns(std::move(results), TimeOf(context));
          if (activation.instance().host != before) env_.hosts.DropInstance(owned.name(), before.get());
          return absl::OkStatus();
        });
}

HostsVersion ShardOwner::HostsOf(const OwnedActor& actor) const {
  if (!actor.activation.has_background_work()) return kSomeHosts;
  const std::string_view type = TypeOfActor(actor.name());
  if (!actor.activation.host_has_failed() && env_.hosts.FindLocal(type) != nullptr) return kSomeHosts;
  return env_.hosts.VersionOf(type);
}

Backlog& ShardOwner::BacklogOf(std::string_view type) {
  if (const auto found = backlogs_.find(type); found != backlogs_.end()) return found->second;
  const size_t window = std::max(kBacklogWindow / env_.router.map().size(), kMinBacklogWindowOfShard);
  return backlogs_.emplace(type, window).first->second;
}

void ShardOwner::SetStage(OwnedActor& actor, InboxStage stage) {
  if (stage == actor.stage && stage != InboxStage::kInBacklog) return;
  Backlog& backlog = BacklogOf(TypeOfActor(actor.name()));
  backlog.Count(std::exchange(actor.stage, stage), -1);
  backlog.Count(stage, 1);
  if (stage == InboxStage::kInBacklog) backlog.Push(actor.name());
}

void ShardOwner::DrainBacklog(std::string_view type, Context& context) {
  if (!*leads_ || std::exchange(drains_backlog_, true)) return;
  Backlog& backlog = BacklogOf(type);
  while (const auto name = backlog.Pop()) Handle(WakeActor{*name, kDueForPlace, /*has_turn=*/true}, {}, context);
  drains_backlog_ = false;
  if (const std::optional<std::string> after = backlog.BeginScan()) ScanDue(std::string(type), *after, context);
}

void ShardOwner::ArrangeWake(const OwnedActor& actor, HostsVersion hosts, const ActorTime& now, Context& context) {
  if (!shortage_.refusal.ok()) WakeLater(actor.name(), kSlowWakeDelay, context);
  if (const int64_t timer = actor.activation.NextTimer(now); timer != 0) {
    WakeLater(actor.name(), absl::Milliseconds(timer - now.wall_ms), context);
  }
  if (!actor.activation.waits_for_host(now)) return;
  Later("poll", kCycleTickInterval, &ShardOwner::Poll, context);
  awaited_hosts_.emplace(TypeOfActor(actor.name()), hosts);
}

void ShardOwner::Commit(const ActorPtr& actor, WriteKeys commit, Context& context) {
  const bool removes = !commit.writes.front().value.has_value();
  const bool adds_data = commit.adds_data.value_or(true);
  SharedSpans spans = SharedSpans::ForStorage(env_.router.tracer(), "actor.commit", actor->activation.record());
  commit.traceparent = spans.context();
  Await(actor, env_.router.WriteLocally(std::move(commit), kDefaultTimeout), context,
        [this, context, removes, adds_data, actor, spans = std::move(spans)](
            Activation& activation, const absl::StatusOr<std::vector<WriteOutcome>>& outcomes) mutable {
          if (IsDiskFull(outcomes.status())) OnDisksFull(outcomes.status(), adds_data, context);
          TypeStats& stats = activation.record().stats();
          if (!outcomes.ok() || !outcomes->front().condition_held) {
            ++stats.failed_commits;
            actor->commit_refused =
                outcomes.ok() || absl::IsUnavailable(outcomes.status()) || absl::IsResourceExhausted(outcomes.status());
            absl::Status error = outcomes.ok() ? FencedError() : outcomes.status();
            spans.End(error);
            return error;
          }
          spans.End(absl::OkStatus());
          ++stats.commits;
          activation.OnCommitted(removes ? 0 : outcomes->front().version);
          return absl::OkStatus();
        });
}

void ShardOwner::CheckHead(const ActorPtr& actor, Context& context) {
  ReadKey read{.key = actor->activation.record().keys().Head(), .max_value_bytes = 0, .kind = SystemKind::kActor};
  SharedSpans spans = SharedSpans::ForStorage(env_.router.tracer(), "actor.confirm", actor->activation.record());
  read.traceparent = spans.context();
  Await(actor, env_.router.Read(std::move(read), kDefaultTimeout), context,
        [spans = std::move(spans)](Activation& activation, const absl::StatusOr<KeyReading>& reading) {
          spans.End(reading.status());
          if (!reading.ok()) return reading.status();
          const uint64_t version = reading->record.has_value() ? reading->record->version : 0;
          if (version != activation.record().commits().version()) return FencedError();
          activation.OnCommitted(version);
          return absl::OkStatus();
        });
}

void ShardOwner::ListDeadLetters(const ActorPtr& actor, Context& context) {
  ScanShard scan = ScanOfActorRows(actor->activation.record().keys().DeadLetterPrefix(), std::nullopt, kMaxPageEntries);
  scan.request.keys_only = true;
  const Instant deadline = context.Now() + kDefaultTimeout;
  Await(actor, env_.runner.Start(ScanWithRetry(env_.router, shard_, std::move(scan), deadline), deadline), context,
        [](Activation& activation, const absl::StatusOr<ScanResult>& page) {
          if (page.ok()) activation.OnDeadLetters(KeysOfPage(*page));
          return page.status();
        });
}

void ShardOwner::Deliver(const ActorPtr& actor, pb::OwnerCall delivery, Context& context) {
  std::string target = delivery.call().actor();
  const double load = std::max(delivery.messages_size() / static_cast<double>(table_.settings().queue_limit),
                               static_cast<double>(delivery.ByteSizeLong()) / kMaxQueueBytes);
  SharedSpans spans = SharedSpans::ForDelivery(env_.router.tracer(), delivery);
  Await(actor, env_.calls.Route(std::move(delivery), kDefaultTimeout), context,
        [this, context, load, target = std::move(target), spans = std::move(spans)](Activation& activation,
                                                                                    const CallResult& result) mutable {
          spans.End(result.status());
          activation.OnDelivered(target, result.status());
          if (!result.ok() || result->json().empty()) return absl::OkStatus();
          congestion_.OnDelivered(activation.record().name(), result->json(), load, context.Now());
          Later("poll", kCycleTickInterval, &ShardOwner::Poll, context);
          return absl::OkStatus();
        });
}

void ShardOwner::Abort(const ActorPtr& actor, const absl::Status& cause, Context& context) {
  actor->aborted = true;
  SetStage(*actor, InboxStage::kNone);
  if (const uint64_t sequence = actor->activation.HarmlessStart(); sequence != 0) {
    env_.calls.Forgive(actor->name(), sequence, kTurnTimeout, [](const CallResult&) {});
  }
  if (*leads_ && actor->activation.has_turns_at_host())
    env_.hosts.Withdraw(actor->target, actor->name(), table_.owner());
  actor->activation.Abort(StorageFailure(actor->name(), cause), /*unknown=*/!actor->commit_refused);
  table_.Remove(actor->name());
  waiters_.Release(actor->name());  // its last commit may have succeeded
  if (actor->woken && *leads_) {
    const bool lasting = absl::IsResourceExhausted(cause) || absl::IsDataLoss(cause);
    WakeLater(actor->name(), lasting ? kSlowWakeDelay : kWakeRetryPause, context);
  }
  DrainBacklog(TypeOfActor(actor->name()), context);
  if (!*leads_ && table_.busy().empty()) context.Stop();
}

void ShardOwner::OnDisksFull(const absl::Status& refusal, bool adds_data, Context& context) {
  if (shortage_.refusal.ok()) Later("disks", kDiskProbeInterval, &ShardOwner::ProbeDisks, context);
  shortage_ = {refusal, shortage_.total || !adds_data};
}

// The shortage ends in two steps: first the reserve is back, and then there is space for data.
void ShardOwner::ProbeDisks(Context& context) {
  const bool adds_data = !shortage_.total;
  WriteKeys probe = Barrier();
  probe.adds_data = adds_data;
  context.Then(env_.router.WriteLocally(std::move(probe), kDefaultTimeout),
               [this, context, adds_data](const absl::StatusOr<std::vector<WriteOutcome>>& written) mutable {
                 if (IsDiskFull(written.status())) shortage_.refusal = written.status();
                 if (written.ok()) shortage_ = {adds_data ? absl::OkStatus() : shortage_.refusal};
                 if (!shortage_.refusal.ok()) Later("disks", kDiskProbeInterval, &ShardOwner::ProbeDisks, context);
                 if (!written.ok()) return;
                 for (const auto& [name, actor] : ActivationTable::Busy(table_.busy())) {
                   if (table_.busy().contains(name)) Advance(ActorPtr(table_.busy().at(name)), context);
                 }
               });
}

void ShardOwner::EvictCached(Context& context) {
  table_.Evict(context.Now());
  if (table_.has_cached()) Later("cache", kCacheTickInterval, &ShardOwner::EvictCached, context);
}

void ShardOwner::Handle(ResignShard, Context& context) {
  waiters_.ReleaseAll();
  for (const auto& [name, actor] : ActivationTable::Busy(table_.busy())) Advance(actor, context);
  if (!*leads_ && table_.busy().empty()) context.Stop();
}

void ShardOwner::Stopping(Context&) {
  if (has_run_turns_) env_.hosts.Release(table_.owner());
}

}  // namespace troupe::durable
