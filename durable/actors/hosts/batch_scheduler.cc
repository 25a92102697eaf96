#include "durable/actors/hosts/batch_scheduler.h"

#include <algorithm>

#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "cluster/health/capacity.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/hosts/host_directory.h"
#include "durable/actors/hosts/type_host.h"
#include "durable/actors/hosts/virtual_endpoint.h"
#include "durable/actors/hosts/worker_host.h"
#include "durable/actors/reserved_types.h"
#include "kvstore/keyspace/limits.h"

namespace troupe::durable {
namespace {

constexpr Duration kBatchTickInterval = absl::Milliseconds(100);
// A place is claimed within a round trip and a commit. A batch that comes later waits for the next one.
constexpr Duration kLongestReservation = absl::Seconds(2);
// A suspect that comes later must reserve again, so its place outlasts the slowest commit.
constexpr Duration kLongestSuspectReservation = absl::Seconds(7);
constexpr Capacity kWaitingTurns{.what = "turns that wait for workers",
                                 .remedy = "add workers, or raise their concurrency"};
static_assert(kLongestSuspectReservation > kDefaultTimeout);
// What a waiting batch needs besides its bytes.
constexpr size_t kQueuedBatchOverhead = 1024;

pb::BatchHandle HandleOf(const std::string& node, uint64_t id) {
  pb::BatchHandle handle;
  handle.set_node(node);
  handle.set_id(id);
  return handle;
}

}  // namespace

BatchScheduler::BatchScheduler(Executor& executor, std::string node, HostDirectory& directory)
    : executor_(executor),
      node_(std::move(node)),
      directory_(directory),
      queue_([this](const pb::BatchNeeds& needs) { return directory_.workers().Capable(needs); }) {}

pb::BatchNeeds BatchScheduler::NeedsOf(const pb::TurnBatch& batch) const {
  if (batch.has_request()) return batch.request().needs();
  const std::string_view type = TypeOfActor(batch.actor());
  pb::BatchNeeds needs;
  const uint32_t priority = PriorityOf(batch);
  needs.set_priority(priority > kAskPriority && !directory_.upgraded() ? kNeverWaits : priority);
  // The handler that waits for a nested ask could be the very one that an isolated batch waits for.
  if (priority <= kAskPriority && batch.crashes() >= kCrashesToGroup) {
    needs.set_crashes(std::min(batch.crashes(), kCrashesToRunAlone));
  }
  if (directory_.FindLocal(type) != nullptr) {
    needs.set_bound_to(IsReservedActorType(type) ? kReservedTypes : kThisProcess);
    return needs;
  }
  needs.set_type(std::string(type));
  for (const std::string* message : MessagesNeededBy(batch)) needs.add_messages(*message);
  needs.set_schema_version(std::max(batch.schema_version(), 1U));
  *needs.mutable_refused_by() = batch.refused_by();
  if (batch.durable()) return needs;
  if (batch.last_host().node() == node_) needs.set_bound_to(batch.last_host().worker());
  if (batch.movable()) return needs;
  // An earlier owner counts on the same worker until that refuses a turn.
  *needs.mutable_messages() = batch.required_messages();
  if (const auto closest = directory_.workers().Closest(batch.actor(), needs))
    needs.set_bound_to(closest->worker.id().value);
  return needs;
}

void BatchScheduler::Run(pb::TurnBatch&& batch, Reply<pb::TurnResults> reply) {
  if (batch.has_resume()) return Resume(batch, std::move(reply));
  if (batch.has_request() ? batch.request().needs().type().empty() : TypeOfActor(batch.actor()).empty()) {
    return reply(absl::InvalidArgumentError("a batch needs a type"));
  }
  const Instant now = executor_.Now();
  pb::BatchNeeds needs = NeedsOf(batch);
  ReleasableMutexLock lock(mutex_);
  const auto progress =
      std::make_shared<BatchProgress>(std::move(batch), HandleOf(node_, ++last_id_), std::move(reply), now);
  const pb::TurnBatch& work = progress->batch();
  batches_.emplace(work.actor(), progress);
  const HostProcesses& still_running = progress->excluded_hosts = abandoned_runs_.HostsOf(work);
  for (const HostProcess host : still_running) *needs.add_refused_by() = HostIdOf(node_, host);
  const bool blocked = !still_running.empty() && (needs.type().empty() || queue_.HostsFor(needs).empty());
  if (blocked || work.awaits_abandoned_run()) return OnBlocked(progress, /*in_workers=*/!needs.type().empty());
  if (!needs.type().empty() && needs.bound_to() != 0 && queue_.HostsFor(needs).empty()) needs.clear_bound_to();
  const HostProcesses hosts = stopping_ && work.crashes() != 0 ? HostProcesses() : queue_.HostsFor(needs);
  if (work.has_request()) {
    queue_.Push(needs, hosts, {progress, kAnotherNode}, absl::Milliseconds(work.request().waited_ms()), now);
    return Dispatch();
  }
  const HostProcess preferred = work.last_host().node() == node_ ? work.last_host().worker() : 0;
  HostPlace place = work.place().node() == node_ ? Claim(work.place().id(), hosts) : HostPlace();
  if (place.host == 0) place = queue_.Take(needs, hosts, preferred, work.actor(), now);
  // A batch that has lost its place has waited for that already, so it goes first, even in a full queue.
  const bool may_wait = !work.start_counted() && (work.has_place() || !queue_.full(needs));
  const bool waits = place.host == 0 && !hosts.empty() && may_wait;
  const Duration waited = work.has_place() ? kMaxTurnTimeout : Duration();
  if (waits) queue_.Push(needs, hosts, {progress, preferred, work.ByteSizeLong() + kQueuedBatchOverhead}, waited, now);
  // A stored message that finds no space only waits in its inbox.
  if (needs.priority() != 0) kWaitingTurns.Report(queue_.percent_used_by_asks(), 100);
  if (place.host != 0) Deliver(progress, place);
  Dispatch();
  lock.Unlock();
  if (waits) return RequestPlaces(needs);
  if (hosts.empty()) return progress->Refuse(directory_.workers().RefusalOf(work, needs));
  if (place.host != 0) return;
  if (work.start_counted()) return (void)progress->Withdraw();
  progress->Fail(Undelivered(CallError::OVERLOADED, "the host of " + work.actor() + " is behind: retry later"));
}

void BatchScheduler::OnBlocked(const Batch& progress, bool in_workers) {
  const pb::TurnBatch& work = progress->batch();
  if (work.place().node() == node_) Claim(work.place().id(), {});
  Dispatch();
  const MutexUnlock unlock(mutex_);
  // A handler in the node may hold a thread, which other nodes should not lose too.
  const bool waits = !work.turns().empty() && (work.awaits_abandoned_run() || !in_workers);
  if (auto rules = directory_.RulesOf(TypeOfActor(work.actor())); rules != nullptr && waits) {
    if (progress->Begin(std::move(rules), executor_.Now())) abandoned_runs_.Await(progress);
    return;
  }
  pb::TurnResults results;
  *results.mutable_refusal() = OutcomeOf(Undelivered(
      CallError::HOST_UNAVAILABLE, "an earlier run of this message to " + work.actor() + " is still going"));
  *results.mutable_refused_by() = HostIdOf(node_, 0);
  results.set_has_abandoned_run(true);
  progress->Finish(results);
}

std::vector<BatchScheduler::Batch> BatchScheduler::BatchesOf(std::string_view actor) const {
  MutexLock lock(mutex_);
  std::vector<Batch> found;
  auto [next, end] = actor.empty() ? std::pair(batches_.begin(), batches_.end()) : batches_.equal_range(actor);
  for (; next != end; ++next) found.push_back(next->second);
  return found;
}

void BatchScheduler::Resume(const pb::TurnBatch& request, Reply<pb::TurnResults> reply) {
  for (const auto& progress : BatchesOf(request.actor())) {
    if (progress->batch().owner() != request.owner() || progress->id() != request.resume().id()) continue;
    if (request.withdraw()) progress->Withdraw();
    return progress->Resume(std::move(reply), executor_.Now());
  }
  reply(InterruptedError(request.durable(), "the host of " + request.actor() + " has given up its turns"));
}

void BatchScheduler::Withdraw(const pb::WithdrawBatch& request) {
  for (const auto& progress : BatchesOf(request.actor())) {
    if (progress->batch().owner() == request.owner() && !progress->placed()) progress->Withdraw();
  }
}

void BatchScheduler::AbandonAllOf(uint64_t owner) {
  for (const auto& progress : BatchesOf("")) {
    if (progress->batch().owner() == owner) progress->Abandon("has lost its owner");
  }
}

std::vector<std::string> BatchScheduler::BeginStop() {
  stopping_ = true;
  std::vector<std::string> actors;
  for (const auto& progress : BatchesOf("")) {
    if (progress->batch().crashes() == 0) continue;
    progress->Abandon("is stopping");
    actors.push_back(progress->batch().actor());
  }
  return actors;
}

void BatchScheduler::OnHandlerAsk(const pb::HandlerAsk& ask) {
  MutexLock lock(mutex_);
  for (auto [next, end] = batches_.equal_range(ask.actor()); next != end; ++next) {
    const BatchProgress& progress = *next->second;
    if (!progress.ended() && !progress.reserves()) queue_.OnHandlerAsk(progress.worker(), ask, executor_.Now());
  }
  Dispatch();
}

void BatchScheduler::SetWorker(const Address<WorkerHost>& worker, std::optional<size_t> capacity, bool draining) {
  // Before cluster version 12, no other node could take the batches that wait for it.
  if (draining && !directory_.upgraded()) directory_.workers().Remove(worker.id());
  MutexLock lock(mutex_);
  workers_[worker.id().value] = worker;
  if (!capacity.has_value()) workers_.erase(worker.id().value);
  queue_.SetWorker(worker.id().value, capacity, draining, executor_.Now());
  Dispatch();
}

HostPlace BatchScheduler::Claim(uint64_t id, const HostProcesses& hosts) {
  const auto reserved = reserved_.extract(id);
  const HostPlace place = reserved.empty() ? HostPlace() : reserved.mapped().place;
  if (std::ranges::count(hosts, place.host) > 0) return place;
  queue_.Release(place, "", executor_.Now());
  return {};
}

void BatchScheduler::Release(const pb::Places& places) {
  MutexLock lock(mutex_);
  for (const uint64_t id : places.ids()) Claim(id, {});
  Dispatch();
}

void BatchScheduler::RequestPlaces(const pb::BatchNeeds& needs) {
  if (needs.bound_to() != 0) return;
  for (const HostDirectory::Target& peer : directory_.PeersOf(needs.type())) {
    ReleasableMutexLock lock(mutex_);
    std::optional<pb::PlaceRequest> request = queue_.RequestFrom(peer.node, needs, executor_.Now());
    lock.Unlock();
    if (!request.has_value()) continue;
    pb::TurnBatch batch;
    *batch.mutable_request() = *std::move(request);
    batch.set_max_wait_ms(static_cast<uint32_t>(absl::ToInt64Milliseconds(kLongestReservation)));
    peer.endpoint.Ask(std::move(batch), kTurnTimeout).Then([this, needs, peer](const auto& reserved) {
      pb::Places places = reserved.ok() ? reserved->places() : pb::Places();
      ReleasableMutexLock answer_lock(mutex_);
      const std::vector<Batch> moved = queue_.OnPlaces(peer.node, needs, places.ids_size());
      answer_lock.Unlock();
      for (const Batch& progress : moved) {
        if (progress->Withdraw(HandleOf(peer.node, *places.ids().rbegin()))) places.mutable_ids()->RemoveLast();
      }
      if (!places.ids().empty()) peer.endpoint.Tell(std::move(places));
      if (reserved.ok()) RequestPlaces(needs);
    });
  }
}

void BatchScheduler::Grant(BatchProgress& request, HostPlace place) {
  const Instant now = executor_.Now();
  if (request.ended()) return queue_.Release(place, "", now);
  const pb::PlaceRequest& wanted = request.batch().request();
  const Duration kept = wanted.needs().crashes() == 0 ? kLongestReservation : kLongestSuspectReservation;
  pb::TurnResults results;
  for (; place.host != 0; place = queue_.Take(wanted.needs(), queue_.HostsFor(wanted.needs()), 0, "", now)) {
    reserved_[++last_id_] = {place, now + kept};
    results.mutable_places()->add_ids(last_id_);
    if (std::cmp_greater_equal(results.places().ids_size(), wanted.batches())) break;
  }
  const MutexUnlock unlock(mutex_);
  request.Finish(results);
}

void BatchScheduler::Deliver(const Batch& progress, HostPlace place) {
  if (progress->batch().has_request()) return Grant(*progress, place);
  const bool built_in = place.host == kThisProcess || place.host == kReservedTypes;
  const Address<WorkerHost> worker = workers_.contains(place.host) ? workers_.at(place.host) : Address<WorkerHost>();
  progress->OnPlaced(built_in ? 0 : place.host);
  if (progress->reserves()) reserved_[progress->id()] = {std::exchange(place, {}), Instant::Never(), progress};
  if (checks_invariants_) in_use_.insert(place.host);
  const MutexUnlock unlock(mutex_);
  // It ends before the mutex is taken again, also if the host has stopped.
  HostedBatch hosted{progress, {nullptr, [this, progress, place](void*) { OnEnded(progress, place); }}};
  if (!built_in && !worker) return (void)progress->Withdraw();
  built_in ? directory_.LocalHostOf(progress->batch().actor()).Tell(std::move(hosted)) : worker.Tell(std::move(hosted));
}

// A host that has stopped ends each batch within Deliver, so only the outermost call loops.
void BatchScheduler::Dispatch() {
  if (!(batches_.empty() && reserved_.empty()) && !std::exchange(ticking_, true)) {
    (void)executor_.RunAt(executor_.Now() + kBatchTickInterval, [this] { Tick(); });
  }
  if (std::exchange(dispatching_, true)) return;
  for (auto& jobs = queue_.placed(); !jobs.empty(); jobs.pop_front()) Deliver(jobs.front().work, jobs.front().place);
  dispatching_ = false;
  if (checks_invariants_) CheckInvariants();
}

void BatchScheduler::CheckInvariants() const {
  std::multiset<HostProcess> taken = in_use_;
  for (const auto& [id, reservation] : reserved_) taken.insert(reservation.place.host);
  queue_.CheckInvariants(taken);
}

void BatchScheduler::OnEnded(const Batch& progress, HostPlace place) {
  if (!progress->ended()) progress->Abandon("has stopped");
  MutexLock lock(mutex_);
  const auto [first, end] = batches_.equal_range(progress->batch().actor());
  const auto entry = std::find_if(first, end, [&](const auto& each) { return each.second == progress; });
  if (progress->closed() && entry != end) batches_.erase(entry);
  if (const auto found = reserved_.find(progress->id()); found != reserved_.end()) {
    found->second.expires = executor_.Now() + kLongestSuspectReservation;
  }
  if (place.host == 0 && !progress->reserves()) Claim(progress->id(), {});
  if (checks_invariants_) in_use_.extract(place.host);
  queue_.Release(place, progress->batch().actor(), executor_.Now());
  Dispatch();
}

void BatchScheduler::SweepAbandoned(const std::vector<Batch>& all) {
  std::map<HostProcess, Address<WorkerHost>> cancelling;
  std::vector<Batch> outdated;
  ReleasableMutexLock lock(mutex_);
  for (const Batch& progress : all) {
    if (progress->stopped() && workers_.contains(progress->worker()))
      cancelling.insert(*workers_.find(progress->worker()));
    if (!progress->placed() && abandoned_runs_.HostsOf(progress->batch()) != progress->excluded_hosts)
      outdated.push_back(progress);
  }
  lock.Unlock();
  for (const auto& [id, worker] : cancelling) worker.Tell(WorkerTick{});
  for (const Batch& progress : outdated) progress->Withdraw();
}

void BatchScheduler::Tick() {
  const Instant now = executor_.Now();
  const std::vector<Batch> all = BatchesOf("");
  // Before cluster version 12, an owner can withdraw a batch only after a heartbeat: about a thousand a second in all.
  const Duration heartbeat =
      directory_.upgraded() ? kTurnTimeout : std::max(absl::Milliseconds(all.size()), 2 * kBatchTickInterval);
  for (const Batch& progress : all) {
    if (directory_.HasLaterOwner(progress->batch())) progress->Abandon("has lost its owner");
    progress->Tick(now, heartbeat);
  }
  SweepAbandoned(all);
  ReleasableMutexLock lock(mutex_);
  std::erase_if(batches_, [](const auto& batch) { return batch.second->closed(); });
  const std::vector<pb::BatchNeeds> waiting = queue_.Tick(now);
  for (const auto& [id, reservation] : std::map(reserved_)) {
    const bool orphaned = reservation.suspect != nullptr && directory_.HasLaterOwner(reservation.suspect->batch());
    if (reservation.expires <= now || orphaned) Claim(id, {});
  }
  ticking_ = false;
  Dispatch();
  lock.Unlock();
  for (const pb::BatchNeeds& needs : waiting) RequestPlaces(needs);
}

}  // namespace troupe::durable
