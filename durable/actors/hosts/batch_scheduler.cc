#include "durable/actors/hosts/batch_scheduler.h"

#include <algorithm>

#include "cluster/app/call_error.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/hosts/host_directory.h"
#include "durable/actors/hosts/type_host.h"
#include "durable/actors/hosts/virtual_endpoint.h"
#include "durable/actors/hosts/worker_host.h"
#include "durable/actors/reserved_types.h"

namespace troupe::durable {
namespace {

constexpr Duration kBatchTickInterval = absl::Milliseconds(100);
// A place is claimed within a round trip and a commit. A batch that comes later waits like any other.
constexpr Duration kLongestReservation = absl::Seconds(2);
// For asks and for stored messages, with an allowance for what each batch needs besides its bytes. Nested asks have as
// much again.
constexpr size_t kMaxQueuedBatchBytes = 32 << 20;
constexpr size_t kQueuedBatchOverhead = 1024;

constexpr auto kIsBatch = [](const auto& entry) { return std::holds_alternative<HostedBatch>(entry.second.work); };

}  // namespace

HostedBatch::~HostedBatch() {
  if (progress_ == nullptr || scheduler_ == nullptr) return;
  if (!progress_->ended()) progress_->Abandon("has stopped");
  scheduler_->OnEnded(*this);
}

bool HostedBatch::Begin(std::shared_ptr<const TurnRules> rules, Instant now) {
  batch_.set_time_ms(batch_.time_ms() + (now.nanos() - progress_->created().nanos()) / 1'000'000);
  return progress_->Begin(std::move(rules), now);
}

void HostedBatch::Finish(pb::TurnResults last) {
  if (batch_.turns().empty() && batch_.crashes() != 0 && batch_.movable() && !last.needs_load()) {
    MutexLock lock(scheduler_->mutex_);
    last.mutable_place()->set_node(scheduler_->node_);
    last.mutable_place()->set_id(scheduler_->Hold(std::exchange(place_, {})));
  }
  progress_->Finish(std::move(last));
}

bool HostedBatch::Follows(uint64_t owner, uint64_t state) const {
  if (owner != batch_.owner() || state != batch_.state_before()) return false;
  if (batch_.durable() || !batch_.has_last_host()) return true;
  return batch_.last_host().node() == scheduler_->node_ && batch_.last_host().worker() == progress_->worker();
}

BatchScheduler::BatchScheduler(Executor& executor, std::string node, HostDirectory& directory)
    : executor_(executor),
      node_(std::move(node)),
      directory_(directory),
      queue_([this](const pb::BatchNeeds& needs) { return directory_.workers().Capable(needs); }) {}

pb::BatchNeeds BatchScheduler::NeedsOf(const HostedBatch& hosted) const {
  const pb::TurnBatch& batch = hosted.batch_;
  const std::string_view type = TypeOfActor(batch.actor());
  pb::BatchNeeds needs;
  const uint32_t priority = PriorityOf(batch);
  needs.set_priority(priority > kAskPriority && !directory_.upgraded() ? kNeverWaits : priority);
  // The handler that waits for a nested ask could be the very one that an isolated batch waits for.
  if (priority <= kAskPriority && batch.crashes() >= kCrashesToIsolate) {
    needs.set_crashes(batch.crashes() < kCrashesToRunAlone ? kCrashesToIsolate : kCrashesToRunAlone);
  }
  if (hosted.built_in_) {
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
  needs.set_bound_to(directory_.workers().Select(batch.actor(), needs).id().value);
  return needs;
}

void BatchScheduler::Start(Address<TypeHost> built_in, pb::TurnBatch batch, Reply<pb::TurnResults> reply) {
  const Instant now = executor_.Now();
  const HostProcess preferred = batch.last_host().node() == node_ ? batch.last_host().worker() : 0;
  HostedBatch hosted;
  hosted.batch_ = std::move(batch);
  hosted.built_in_ = std::move(built_in);
  pb::BatchNeeds needs = NeedsOf(hosted);
  pb::BatchHandle handle;
  handle.set_node(node_);

  ReleasableMutexLock lock(mutex_);
  handle.set_id(++last_id_);
  hosted.progress_ = std::make_shared<BatchProgress>(hosted.batch_, std::move(handle), std::move(reply), now);
  BatchProgress& progress = *batches_.emplace(hosted.progress_->actor(), hosted.progress_)->second;
  HostProcesses hosts = queue_.HostsFor(needs);
  if (hosts.empty()) {
    needs.clear_bound_to();
    hosts = queue_.HostsFor(needs);
  }
  if (stopping_ && progress.suspect()) hosts.clear();
  HostPlace place = hosted.batch_.place().node() == node_ ? Claim(hosted.batch_.place().id(), hosts) : HostPlace();
  if (place.host == 0) place = queue_.Take(needs, hosts, preferred, progress.actor(), now);
  if (place.host != 0) {
    Deliver(std::move(hosted), place);
    return Dispatch();
  }
  size_t& queued_bytes = queued_bytes_[hosted.batch_.awaited()];
  if (hosts.empty() || queued_bytes >= kMaxQueuedBatchBytes * (needs.priority() > kAskPriority ? 2 : 1)) {
    Dispatch();
    lock.Unlock();
    if (hosts.empty()) return progress.Refuse(directory_.workers().RefusalOf(hosted.batch_, needs));
    return progress.Fail(
        Undelivered(CallError::OVERLOADED, "the host of " + progress.actor() + " is behind: retry later"));
  }
  queued_bytes += hosted.queued_bytes_ = hosted.batch_.ByteSizeLong() + kQueuedBatchOverhead;
  queue_.Push(needs, hosts, {std::move(hosted), preferred}, now, now);
  Dispatch();
  lock.Unlock();
  RequestPlaces(needs);
}

BatchScheduler::Batches BatchScheduler::BatchesOf(std::string_view actor) const {
  MutexLock lock(mutex_);
  Batches found;
  auto [next, end] = actor.empty() ? std::pair(batches_.begin(), batches_.end()) : batches_.equal_range(actor);
  for (; next != end; ++next) found.push_back(next->second);
  return found;
}

void BatchScheduler::Resume(const pb::TurnBatch& request, Reply<pb::TurnResults> reply) {
  for (const auto& progress : BatchesOf(request.actor())) {
    if (progress->owner() != request.owner() || progress->handle().id() != request.resume().id()) continue;
    if (request.withdraw()) progress->Withdraw();
    return progress->Resume(std::move(reply), executor_.Now());
  }
  reply(InterruptedError(request.durable(), "the host of " + request.actor() + " has given up its turns"));
}

void BatchScheduler::Withdraw(const pb::WithdrawBatch& request) {
  for (const auto& progress : BatchesOf(request.actor())) {
    if (progress->owner() == request.owner() && !progress->placed()) progress->Withdraw();
  }
}

void BatchScheduler::AbandonAllOf(uint64_t owner) {
  for (const auto& progress : BatchesOf("")) {
    if (progress->owner() == owner) progress->Abandon("has lost its owner");
  }
}

std::vector<std::string> BatchScheduler::BeginStop() {
  stopping_ = true;
  std::vector<std::string> actors;
  for (const auto& progress : BatchesOf("")) {
    if (!progress->suspect()) continue;
    progress->Abandon("is stopping");
    actors.push_back(progress->actor());
  }
  return actors;
}

bool BatchScheduler::OnHandlerAsk(const pb::HandlerAsk& ask) {
  MutexLock lock(mutex_);
  const auto [first, end] = batches_.equal_range(ask.actor());
  const auto running =
      std::find_if(first, end, [](const auto& each) { return each.second->placed() && !each.second->ended(); });
  if (running == end) return false;
  queue_.OnHandlerAsk(running->second->worker(), ask, executor_.Now());
  Dispatch();
  return true;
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

uint64_t BatchScheduler::Hold(HostPlace place) {
  reserved_[++last_id_] = {place, executor_.Now() + kLongestReservation};
  return last_id_;
}

HostPlace BatchScheduler::Claim(uint64_t id, const HostProcesses& hosts) {
  const auto reserved = reserved_.extract(id);
  const HostPlace place = reserved.empty() ? HostPlace() : reserved.mapped().first;
  if (std::ranges::count(hosts, place.host) > 0) return place;
  queue_.Release(place, "", executor_.Now());
  return {};
}

void BatchScheduler::Reserve(pb::PlaceRequest request, Reply<pb::Places> reply) {
  const pb::BatchNeeds needs = request.needs();
  if (needs.type().empty()) return reply(absl::InvalidArgumentError("a request for places needs a type"));
  const Instant now = executor_.Now();
  const Instant since = Instant::FromNanos(now.nanos() - int64_t{request.waited_ms()} * 1'000'000);
  MutexLock lock(mutex_);
  queue_.Push(needs, queue_.HostsFor(needs), {RemoteRequest{std::move(request), std::move(reply)}, kAnotherNode}, since,
              now);
  Dispatch();
}

void BatchScheduler::Release(const pb::Places& places) {
  MutexLock lock(mutex_);
  for (const uint64_t id : places.ids()) Claim(id, {});
  Dispatch();
}

void BatchScheduler::RequestPlaces(const pb::BatchNeeds& needs) {
  if (needs.bound_to() != 0 || needs.crashes() >= kCrashesToRunAlone) return;
  for (const HostDirectory::Target& peer : directory_.PeersOf(needs.type())) {
    const std::string key = needs.SerializeAsString();
    ReleasableMutexLock lock(mutex_);
    const auto lane = queue_.lanes().find(key);
    if (lane == queue_.lanes().end()) return;
    const auto oldest = std::ranges::find_if(lane->second.jobs, kIsBatch);
    if (oldest == lane->second.jobs.end()) return;
    if (HasRefused(needs.refused_by(), peer.node, 0) || !requests_.emplace(key, peer.node).second) continue;
    pb::PlaceRequest request;
    *request.mutable_needs() = needs;
    request.set_batches(static_cast<uint32_t>(lane->second.jobs.size()));
    request.set_waited_ms(static_cast<uint32_t>(absl::ToInt64Milliseconds(executor_.Now() - oldest->first)));
    lock.Unlock();
    peer.endpoint.Ask(std::move(request), kTurnTimeout).Then([this, needs, key, peer](const auto& reserved) {
      pb::Places places = reserved.value_or(pb::Places());
      MoveBatches(key, peer.node, places);
      if (!places.ids().empty()) peer.endpoint.Tell(std::move(places));
      if (reserved.ok()) RequestPlaces(needs);
    });
  }
}

void BatchScheduler::MoveBatches(const std::string& lane, const std::string& node, pb::Places& places) {
  MutexLock lock(mutex_);
  requests_.erase({lane, node});
  while (!places.ids().empty() && queue_.lanes().contains(lane)) {
    auto& jobs = queue_.lanes().at(lane).jobs;
    const auto oldest = std::ranges::find_if(jobs, kIsBatch);
    if (oldest == jobs.end()) return;
    const HostedBatch hosted = std::get<HostedBatch>(std::move(jobs.extract(oldest).mapped().work));
    Dequeue(hosted);
    pb::BatchHandle place;
    place.set_node(node);
    place.set_id(*places.ids().rbegin());
    const MutexUnlock unlock(mutex_);
    if (hosted.progress_->Withdraw(std::move(place))) places.mutable_ids()->RemoveLast();
  }
}

void BatchScheduler::Dequeue(const HostedBatch& hosted) {
  queued_bytes_[hosted.batch_.awaited()] -= hosted.queued_bytes_;
}

void BatchScheduler::Deliver(HostedBatch hosted, HostPlace place) {
  Dequeue(hosted);
  const Address<TypeHost> built_in = std::move(hosted.built_in_);
  const Address<WorkerHost> worker = workers_.contains(place.host) ? workers_.at(place.host) : Address<WorkerHost>();
  const MutexUnlock unlock(mutex_);
  if (!built_in && !worker) return (void)hosted.progress_->Withdraw();
  hosted.progress_->OnPlaced(built_in ? 0 : place.host);
  hosted.place_ = place;
  hosted.scheduler_ = this;
  // The temporary ends before the mutex is taken again, also if the host has stopped.
  built_in ? built_in.Tell(HostedBatch(std::move(hosted))) : worker.Tell(HostedBatch(std::move(hosted)));
}

void BatchScheduler::Deliver(RemoteRequest remote, HostPlace place) {
  const pb::BatchNeeds& needs = remote.request.needs();
  const HostProcesses hosts = queue_.HostsFor(needs);
  pb::Places places;
  for (; place.host != 0; place = queue_.Take(needs, hosts, 0, "", executor_.Now())) {
    places.add_ids(Hold(place));
    if (std::cmp_greater_equal(places.ids_size(), remote.request.batches())) break;
  }
  const MutexUnlock unlock(mutex_);
  remote.reply(std::move(places));
}

// A host that has stopped ends each batch within Deliver, so only the outermost call loops.
void BatchScheduler::Dispatch() {
  if (!(batches_.empty() && reserved_.empty() && queue_.lanes().empty()) && !std::exchange(ticking_, true)) {
    (void)executor_.RunAt(executor_.Now() + kBatchTickInterval, [this] { Tick(); });
  }
  if (std::exchange(dispatching_, true)) return;
  while (!queue_.placed().empty()) {
    Queue::Job job = std::move(queue_.placed().front());
    queue_.placed().pop_front();
    HostedBatch* const hosted = std::get_if<HostedBatch>(&job.work);
    hosted != nullptr ? Deliver(std::move(*hosted), job.place)
                      : Deliver(std::get<RemoteRequest>(std::move(job.work)), job.place);
  }
  dispatching_ = false;
}

void BatchScheduler::OnEnded(const HostedBatch& hosted) {
  const bool closed = hosted.progress_->closed();
  const Instant now = executor_.Now();
  MutexLock lock(mutex_);
  const auto [first, end] = batches_.equal_range(hosted.progress_->actor());
  const auto entry = std::find_if(first, end, [&](const auto& each) { return each.second == hosted.progress_; });
  if (closed && entry != end) batches_.erase(entry);
  queue_.Release(hosted.place_, hosted.progress_->actor(), now);
  Dispatch();
}

void BatchScheduler::Tick() {
  const Instant now = executor_.Now();
  const Batches all = BatchesOf("");
  // Before cluster version 12, an owner can withdraw a batch only after a heartbeat: about a thousand a second in all.
  const Duration heartbeat =
      directory_.upgraded() ? kTurnTimeout : std::max(absl::Milliseconds(all.size()), 2 * kBatchTickInterval);
  for (const auto& progress : all) {
    if (directory_.HasLaterLeader(progress->shard(), progress->term())) progress->Abandon("has lost its owner");
    progress->Tick(now, heartbeat);
  }

  Batches removed;
  std::vector<pb::BatchNeeds> waiting;
  {
    MutexLock lock(mutex_);
    std::erase_if(batches_, [](const auto& batch) { return batch.second->closed(); });
    while (!reserved_.empty() && reserved_.begin()->second.second <= now) Claim(reserved_.begin()->first, {});
    for (auto& [key, lane] : queue_.lanes()) {
      std::erase_if(lane.jobs, [&, hostless = lane.hosts.empty()](const auto& entry) {
        mutex_.AssertHeld();
        if (!kIsBatch(entry)) return !std::get<RemoteRequest>(entry.second.work).reply.awaited();
        const auto& hosted = std::get<HostedBatch>(entry.second.work);
        if (!hostless && !hosted.progress_->ended()) return false;
        Dequeue(hosted);
        removed.push_back(hosted.progress_);
        return true;
      });
      waiting.push_back(lane.needs);
    }
    queue_.Tick(now);
    ticking_ = false;
    Dispatch();
  }
  for (const auto& progress : removed) progress->Withdraw();
  for (const pb::BatchNeeds& needs : waiting) RequestPlaces(needs);
}

}  // namespace troupe::durable
