#include "durable/actors/hosts/batch_scheduler.h"

#include <glog/logging.h>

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
static_assert(kLongestSuspectReservation > kDefaultTimeout);
constexpr Capacity kWaitingTurns{.what = "turns that wait for workers",
                                 .remedy = "add workers, or raise their concurrency"};
// The memory that a waiting batch needs besides its serialized size.
constexpr size_t kQueuedBatchOverhead = 1024;
// The host of a HostPlace that is no place, and the value of an unset `bound_to` or preference.
constexpr HostProcess kNoHostProcess = 0;
// For BatchesOf.
constexpr std::string_view kAllActors = "";

bool NamesActorType(const pb::TurnBatch& batch) {
  if (batch.has_request()) return !batch.request().needs().type().empty();
  return !TypeOfActor(batch.actor()).empty();
}

// The needs of a built-in type name only the host to which they are bound.
bool NeedsWorker(const pb::BatchNeeds& needs) { return !needs.type().empty(); }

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
  needs.set_priority(priority);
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
  // An actor that is not durable has its state only in its instance, so its batches wait for the worker that has that.
  if (!batch.durable() && batch.last_host().node() == node_) needs.set_bound_to(batch.last_host().worker());
  return needs;
}

void BatchScheduler::Run(pb::TurnBatch&& batch, Reply<pb::TurnResults> reply) {
  if (batch.has_resume()) return Resume(batch, std::move(reply));
  if (!NamesActorType(batch)) return reply(absl::InvalidArgumentError("a batch needs a type"));
  const Instant now = executor_.Now();
  pb::BatchNeeds needs = NeedsOf(batch);

  ReleasableMutexLock lock(mutex_);
  const auto progress =
      std::make_shared<BatchProgress>(std::move(batch), HandleOf(node_, ++last_id_), std::move(reply), now);
  const pb::TurnBatch& work = progress->batch();
  batches_.emplace(work.actor(), progress);

  const bool blocked = ExcludeAbandonedRuns(*progress, needs);
  if (blocked || work.awaits_abandoned_run()) return OnBlocked(progress, /*in_workers=*/NeedsWorker(needs));
  const HostProcesses hosts = EligibleHosts(work, needs);

  if (work.has_request()) {
    // The request competes with this node's batches as if it had waited here as long as the other node's oldest batch.
    const Duration waited = absl::Milliseconds(work.request().waited_ms());
    queue_.Push(needs, hosts, {.work = progress, .preferred = kAnotherNode}, waited, now);
    return Dispatch();
  }
  const Admission admission = StartOrQueue(progress, needs, hosts, now);
  Dispatch();
  lock.Unlock();

  switch (admission) {
    case Admission::kStarted:
      return;
    case Admission::kQueued:
      return RequestPlaces(needs);
    case Admission::kNoHost:
      return progress->Refuse(directory_.workers().RefusalOf(work, needs));
    case Admission::kMustNotWait:
      // The owner takes back the counted start, and reserves a place again.
      progress->Withdraw();
      return;
    case Admission::kQueueFull:
      return progress->Fail(
          Undelivered(CallError::OVERLOADED, "the host of " + work.actor() + " is behind: retry later"));
  }
}

// If each attempt of a hung message started another handler in the same host, that message would take all its places.
bool BatchScheduler::ExcludeAbandonedRuns(BatchProgress& progress, pb::BatchNeeds& needs) {
  progress.excluded_hosts = abandoned_runs_.HostsOf(progress.batch());
  if (progress.excluded_hosts.empty()) return false;
  for (const HostProcess host : progress.excluded_hosts) *needs.add_refused_by() = HostIdOf(node_, host);
  return !NeedsWorker(needs) || queue_.HostsFor(needs).empty();
}

HostProcesses BatchScheduler::EligibleHosts(const pb::TurnBatch& batch, pb::BatchNeeds& needs) {
  // The worker that has the instance is gone, is draining or cannot run the batch. The actor starts afresh in another.
  const bool bound_to_worker = NeedsWorker(needs) && needs.bound_to() != kNoHostProcess;
  if (bound_to_worker && queue_.HostsFor(needs).empty()) needs.clear_bound_to();
  // If this node stopped while it ran a suspect, the stop would count as one more crash of that message.
  if (stopping_ && batch.crashes() != 0) return {};
  return queue_.HostsFor(needs);
}

BatchScheduler::Admission BatchScheduler::StartOrQueue(const Batch& progress, const pb::BatchNeeds& needs,
                                                       const HostProcesses& hosts, Instant now) {
  const pb::TurnBatch& work = progress->batch();
  const HostProcess preferred = work.last_host().node() == node_ ? work.last_host().worker() : kNoHostProcess;
  HostPlace place;
  if (work.place().node() == node_) place = Claim(work.place().id(), hosts);
  if (place.host == kNoHostProcess) place = queue_.Take(needs, hosts, preferred, work.actor(), now);

  const Admission admission =
      place.host != kNoHostProcess ? Admission::kStarted : AdmissionWithoutPlace(work, needs, hosts);
  if (admission == Admission::kQueued) {
    // A batch that has lost its reserved place has had its wait. It goes first, by counting as older than any other.
    const Duration waited = work.has_place() ? kMaxTurnTimeout : Duration();
    const size_t bytes = work.ByteSizeLong() + kQueuedBatchOverhead;
    queue_.Push(needs, hosts, {.work = progress, .preferred = preferred, .bytes = bytes}, waited, now);
  }
  // Only asks are worth a warning. A stored message that finds the queue full just waits in its inbox.
  if (needs.priority() >= kAskPriority) kWaitingTurns.Report(queue_.percent_used_by_asks(), 100);
  if (admission == Admission::kStarted) Deliver(progress, place);
  return admission;
}

BatchScheduler::Admission BatchScheduler::AdmissionWithoutPlace(const pb::TurnBatch& batch, const pb::BatchNeeds& needs,
                                                                const HostProcesses& hosts) const {
  if (hosts.empty()) return Admission::kNoHost;
  // If a suspect waited with its start committed, its owner's death would count as a crash, although nothing has run.
  if (batch.start_counted()) return Admission::kMustNotWait;
  // A batch that has lost its reserved place has been through a queue already, so even a full queue takes it.
  if (batch.has_place() || !queue_.full(needs)) return Admission::kQueued;
  return Admission::kQueueFull;
}

// An abandoned attempt of the batch's first turn is still running. The batch either waits for that handler to return,
// without a place, or is refused so that its owner tries another node.
void BatchScheduler::OnBlocked(const Batch& progress, bool in_workers) {
  const pb::TurnBatch& work = progress->batch();
  if (work.place().node() == node_) CancelReservation(work.place().id());
  Dispatch();
  const MutexUnlock unlock(mutex_);
  // A worker's batch waits only once its owner has found no other host. A built-in type's batch waits at once, because
  // its handler may hold a thread, and other nodes should not lose one too. A batch that only reserves a place has no
  // turn that could time out, so it never waits.
  const bool waits = !work.turns().empty() && (work.awaits_abandoned_run() || !in_workers);
  if (auto rules = directory_.RulesOf(TypeOfActor(work.actor())); rules != nullptr && waits) {
    // Begin starts the turn timeout, so a message whose handler never returns becomes a dead letter in the end.
    if (progress->Begin(std::move(rules), executor_.Now())) abandoned_runs_.Await(progress);
    return;
  }
  pb::TurnResults results;
  *results.mutable_refusal() = OutcomeOf(Undelivered(
      CallError::HOST_UNAVAILABLE, "an earlier run of this message to " + work.actor() + " is still going"));
  *results.mutable_refused_by() = HostIdOf(node_, /*worker=*/0);  // which stands for the whole node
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
  for (const auto& progress : BatchesOf(kAllActors)) {
    if (progress->batch().owner() == owner) progress->Abandon("has lost its owner");
  }
}

std::vector<std::string> BatchScheduler::BeginStop() {
  stopping_ = true;
  std::vector<std::string> actors;
  for (const auto& progress : BatchesOf(kAllActors)) {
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
    // Only a running handler has a place to lend. A reserved place must stay free for its suspect.
    if (!progress.ended() && !progress.reserves()) queue_.OnHandlerAsk(progress.worker(), ask, executor_.Now());
  }
  Dispatch();
}

void BatchScheduler::SetWorker(const Address<WorkerHost>& worker, std::optional<size_t> capacity, bool draining) {
  MutexLock lock(mutex_);
  if (capacity.has_value()) {
    workers_[worker.id().value] = worker;
  } else {
    workers_.erase(worker.id().value);
  }
  queue_.SetWorker(worker.id().value, capacity, draining, executor_.Now());
  Dispatch();
}

HostPlace BatchScheduler::Claim(uint64_t id, const HostProcesses& hosts) {
  const auto reserved = reserved_.extract(id);
  const HostPlace place = reserved.empty() ? HostPlace() : reserved.mapped().place;
  if (std::ranges::count(hosts, place.host) > 0) return place;
  queue_.Release(place, /*actor=*/"", executor_.Now());
  return {};
}

void BatchScheduler::CancelReservation(uint64_t id) { Claim(id, /*hosts=*/{}); }

void BatchScheduler::ExpireReservations(Instant now) {
  // The loop reads a copy, because it removes reservations.
  for (const auto& [id, reservation] : std::map(reserved_)) {
    // An owner that has been replaced will never claim its place.
    const bool orphaned = reservation.suspect != nullptr && directory_.HasLaterOwner(reservation.suspect->batch());
    if (reservation.expires <= now || orphaned) CancelReservation(id);
  }
}

void BatchScheduler::Release(const pb::Places& places) {
  MutexLock lock(mutex_);
  for (const uint64_t id : places.ids()) CancelReservation(id);
  Dispatch();
}

void BatchScheduler::RequestPlaces(const pb::BatchNeeds& needs) {
  // These batches can run only in one host of this node.
  if (needs.bound_to() != kNoHostProcess) return;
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
      MoveBatchesTo(peer.node, needs, places);
      // Unless they are returned, the remaining places stay idle until their reservations expire.
      if (!places.ids().empty()) peer.endpoint.Tell(std::move(places));
      // After an error the next Tick renews the request. Renewing it here would spin while the peer is unreachable.
      if (reserved.ok()) RequestPlaces(needs);
    });
  }
}

void BatchScheduler::MoveBatchesTo(const std::string& node, const pb::BatchNeeds& needs, pb::Places& places) {
  ReleasableMutexLock lock(mutex_);
  const std::vector<Batch> moved = queue_.OnPlaces(node, needs, places.ids_size());
  lock.Unlock();
  if (checks_invariants_) CHECK(std::cmp_less_equal(moved.size(), places.ids_size())) << "each moved batch has a place";
  for (const Batch& progress : moved) {
    // A batch that has ended in the meantime cannot be withdrawn, and leaves the place to the next.
    const bool takes_place = progress->Withdraw(HandleOf(node, *places.ids().rbegin()));
    if (takes_place) places.mutable_ids()->RemoveLast();
  }
}

// Answers another node's request with `place`, and with as many further free places as that node has batches for.
void BatchScheduler::Grant(BatchProgress& request, HostPlace place) {
  const Instant now = executor_.Now();
  if (request.ended()) return queue_.Release(place, /*actor=*/"", now);
  const pb::PlaceRequest& wanted = request.batch().request();
  const Duration kept = wanted.needs().crashes() == 0 ? kLongestReservation : kLongestSuspectReservation;
  pb::TurnResults results;
  while (place.host != kNoHostProcess) {
    const uint64_t id = ++last_id_;
    reserved_[id] = {.place = place, .expires = now + kept};
    results.mutable_places()->add_ids(id);
    if (std::cmp_greater_equal(results.places().ids_size(), wanted.batches())) break;
    place =
        queue_.Take(wanted.needs(), queue_.HostsFor(wanted.needs()), /*preferred=*/kNoHostProcess, /*actor=*/"", now);
  }
  const MutexUnlock unlock(mutex_);
  request.Finish(results);
}

// Hands a batch to the host of `place`. A batch also leaves the queue without a place, if it has ended or no host is
// left for it.
void BatchScheduler::Deliver(const Batch& progress, HostPlace place) {
  if (progress->batch().has_request()) return Grant(*progress, place);
  if (checks_invariants_) CHECK(!progress->placed()) << "a batch is delivered once";
  const bool built_in = place.host == kThisProcess || place.host == kReservedTypes;
  const Address<WorkerHost> worker = workers_.contains(place.host) ? workers_.at(place.host) : Address<WorkerHost>();
  progress->OnPlaced(built_in ? 0 : place.host);
  if (progress->reserves()) {
    // The place passes to the reservation, so that it stays taken when this batch ends. OnEnded sets the expiry.
    reserved_[progress->id()] = {.place = place, .expires = Instant::Never(), .suspect = progress};
    place = HostPlace();
  }
  if (checks_invariants_) in_use_.insert(place.host);

  const MutexUnlock unlock(mutex_);
  // Releasing `hosted` calls OnEnded, which takes the mutex. If no host takes the batch, that happens in this function,
  // so `hosted` must be declared after `unlock`.
  HostedBatch hosted{.progress = progress,
                     .place = {nullptr, [this, progress, place](void*) { OnEnded(progress, place); }}};
  if (built_in) {
    directory_.LocalHostOf(progress->batch().actor()).Tell(std::move(hosted));
  } else if (worker) {
    worker.Tell(std::move(hosted));
  } else {
    // The batch has no place, or its worker has left. Its owner looks for a host again.
    progress->Withdraw();
  }
}

void BatchScheduler::Dispatch() {
  const bool needs_tick = !batches_.empty() || !reserved_.empty();
  if (needs_tick && !ticking_) {
    ticking_ = true;
    (void)executor_.RunAt(executor_.Now() + kBatchTickInterval, [this] { Tick(); });
  }
  // A host that has stopped ends each batch within Deliver, which leads here again. Only the outermost call loops, or
  // the batch at the front would be delivered twice.
  if (dispatching_) return;
  dispatching_ = true;
  auto& jobs = queue_.placed();
  while (!jobs.empty()) {
    Deliver(jobs.front().work, jobs.front().place);
    jobs.pop_front();
  }
  dispatching_ = false;
  if (checks_invariants_) CheckInvariants();
}

void BatchScheduler::CheckInvariants() const {
  std::multiset<HostProcess> taken = in_use_;
  for (const auto& [id, reservation] : reserved_) taken.insert(reservation.place.host);
  queue_.CheckInvariants(taken);
}

void BatchScheduler::OnEnded(const Batch& progress, HostPlace place) {
  // The host has dropped the batch without finishing it. Its owner would otherwise go on waiting for results.
  if (!progress->ended()) progress->Abandon("has stopped");
  MutexLock lock(mutex_);
  const auto [first, end] = batches_.equal_range(progress->batch().actor());
  const auto entry = std::find_if(first, end, [&](const auto& each) { return each.second == progress; });
  // A batch whose owner has yet to fetch results must stay for Resume. Tick removes it later.
  if (progress->closed() && entry != end) batches_.erase(entry);
  // The owner learns of its reservation only now, so the time to claim it starts here.
  if (const auto found = reserved_.find(progress->id()); found != reserved_.end()) {
    found->second.expires = executor_.Now() + kLongestSuspectReservation;
  }
  // A reserving batch that was refused or stopped names no place to its owner, so nobody would claim the reservation.
  if (place.host == kNoHostProcess && !progress->reserves()) CancelReservation(progress->id());
  if (checks_invariants_) {
    const bool was_in_use = !in_use_.extract(place.host).empty();
    CHECK(was_in_use) << "a place is released once";
  }
  queue_.Release(place, progress->batch().actor(), executor_.Now());
  Dispatch();
}

void BatchScheduler::SweepAbandoned(const std::vector<Batch>& all) {
  std::map<HostProcess, Address<WorkerHost>> cancelling;
  std::vector<Batch> outdated;
  ReleasableMutexLock lock(mutex_);
  for (const Batch& progress : all) {
    if (progress->stopped() && workers_.contains(progress->worker())) {
      cancelling.insert(*workers_.find(progress->worker()));
    }
    // A queued batch's needs are fixed. It would keep avoiding a host whose abandoned run has ended, or go to one that
    // has got such a run since.
    if (!progress->placed() && abandoned_runs_.HostsOf(progress->batch()) != progress->excluded_hosts) {
      outdated.push_back(progress);
    }
  }
  lock.Unlock();
  for (const auto& [id, worker] : cancelling) worker.Tell(WorkerTick{});
  for (const Batch& progress : outdated) progress->Withdraw();
}

void BatchScheduler::Tick() {
  const Instant now = executor_.Now();
  const std::vector<Batch> all = BatchesOf(kAllActors);
  for (const Batch& progress : all) {
    if (directory_.HasLaterOwner(progress->batch())) progress->Abandon("has lost its owner");
    progress->Tick(now);
  }
  SweepAbandoned(all);

  ReleasableMutexLock lock(mutex_);
  std::erase_if(batches_, [](const auto& batch) { return batch.second->closed(); });
  const std::vector<pb::BatchNeeds> waiting = queue_.Tick(now);
  ExpireReservations(now);
  ticking_ = false;
  Dispatch();
  lock.Unlock();
  for (const pb::BatchNeeds& needs : waiting) RequestPlaces(needs);
}

}  // namespace troupe::durable
