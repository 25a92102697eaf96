#include "kvstore/service/router.h"

#include <algorithm>
#include <atomic>
#include <type_traits>
#include <utility>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "cluster/remote/wire_status.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/commands/command.h"
#include "kvstore/replica/replica.h"
#include "kvstore/service/attempt_counter.h"
#include "kvstore/service/replan.h"
#include "kvstore/service/shard_span.h"
#include "kvstore/service/shard_steps.h"
#include "kvstore/service/shards_unknown.h"
#include "kvstore/store/fan_in.h"
#include "kvstore/store/store.h"
#include "proto/rpc_status.h"
#include "troupe/kv/v1/kv.pb.h"

namespace troupe {
namespace {

// A shard without a leader has a new one after about a second.
constexpr Duration kRetryPause = absl::Milliseconds(20);
// Where this node might not hear of a new leader, it looks for one when there is no answer for so long.
constexpr Duration kPatience = absl::Seconds(1);
// A leader that works answers sooner, as a rule. A caller who waits for less learns nothing about the leader.
constexpr Duration kTimeToAnswer = absl::Milliseconds(100);

// An error that explains must reach the caller before its deadline, also over a slow link.
Duration AnswerMargin(Duration timeout) {
  return std::clamp(timeout / 10, absl::Milliseconds(50), absl::Milliseconds(500));
}

constexpr char kNoQuorumUrl[] = "type.googleapis.com/troupe.kv.v1.NoQuorum";

absl::Status ForeignTokenError() {
  return absl::InvalidArgumentError("the page token or cursor is from a cluster with more shards; begin without one");
}

}  // namespace

// An id that this node has given to a write. It is done when nothing can send the write any more.
class Router::OwnId {
 public:
  OwnId(Router& router, RequestId id) : router_(router), id_(id) {}
  ~OwnId() {
    MutexLock lock(router_.mutex_);
    router_.ids_.Done(id_);
  }

 private:
  Router& router_;
  const RequestId id_;
};

// One request under way. Several tries may be, when a new leader was asked before the old one has answered; only the
// last one decides about the next, but any may bring the answer.
template <typename M>
class Router::Request final : public Away, public std::enable_shared_from_this<Request<M>> {
 public:
  using Result = ResultOf<M>;

  Request(Router& router, ShardId shard, M message, Instant deadline, Duration timeout, Reply<Result> reply,
          AtSplit at_split, std::shared_ptr<void> id)
      : router_(router),
        shard_(shard),
        at_split_(at_split),
        span_(StartShardSpan(router.tracer(), shard, message)),
        message_(std::move(message)),
        deadline_(deadline),
        last_redirect_(deadline + -std::min(AnswerMargin(timeout), timeout / 2)),
        last_retry_(deadline + -AnswerMargin(timeout)),
        reply_(std::move(reply)),
        id_(std::move(id)) {}

  // Begins the next try, if `last` was the last one. `refusal` is the answer of the last node in `tried`.
  void TryAfter(int last, Routes::Tried tried = {}, const absl::Status& refusal = absl::OkStatus()) {
    if (answered_ || !attempts_.BeginAfter(last)) return;
    const int number = last + 1;
    const Instant sent = router_.executor().Now();
    const Duration left = deadline_ - sent;
    if (left <= absl::ZeroDuration()) {
      attempts_.EndWithoutEffect();
      return Answer(absl::DeadlineExceededError(MaybeDone() ? "no answer in time; the outcome is not known"
                                                            : "the time was up; nothing was done"));
    }
    if (router_.routes_.HasSplit(shard_)) {
      attempts_.EndWithoutEffect();
      return EndWithSplit();
    }
    absl::StatusOr<Routes::Target> target = router_.routes_.Find(shard_, tried);
    if (!target.ok()) {
      attempts_.EndWithoutEffect();
      return TryLater(number, refusal.ok() ? target.status() : refusal);
    }
    asked_ = target->replica.value();
    if (span_) {
      span_.SetAttribute("troupe.leader", router_.routes_.NodeNameOf(target->replica));
      span_.SetAttribute("troupe.attempts", absl::StrCat(number));
    }
    const Duration patience = target->watched || AtMostOnce() ? left : std::min(left, kPatience);
    const bool at_local_leader = target->here && !target->guessed;
    is_away_ = true;
    target->address.Ask(M(message_), patience)
        .Then([self = this->shared_from_this(), number, target = *target, sent, patience,
               tried = std::move(tried)](Outcome<Result> outcome) mutable {
          self->Take(number, target, sent, patience, std::move(tried), std::move(outcome));
        });
    if (!at_local_leader) FollowLeader();
  }

  void TryNewLeader() override {
    waits_for_leader_ = false;
    if (is_away_ || AtMostOnce()) return FollowLeader();
    TryAfter(attempts_.latest());
  }

 private:
  bool MaybeDone() const { return attempts_.MayHaveTakenEffect(); }

  // Unlike a Lock, which has no effect until its coordinator commits it.
  bool WritesAtOnce() const {
    if constexpr (std::is_same_v<M, WriteKeys>) return message_.part == nullptr;
    return false;
  }

  // Such a request has one try at a time, and the next only after a refusal.
  bool AtMostOnce() const {
    if constexpr (std::is_same_v<M, ListenerCall>) return message_.writes && !message_.repeatable;
    return false;
  }

  void WaitForNewLeader() {
    if (!waits_for_leader_.exchange(true)) router_.WaitForNewLeader(shard_, this->shared_from_this());
  }

  // Subscribes before it looks, so that no change of leader is missed.
  void FollowLeader() {
    if (answered_) return;
    WaitForNewLeader();
    const int last = attempts_.latest();
    if (is_away_ && router_.routes_.HasSplit(shard_)) return AtMostOnce() ? AbandonSoon(last) : TryAfter(last);
    const auto [leader, term] = router_.routes_.LeaderWithTerm(shard_);
    if (!is_away_ || leader == raft::kNobody || asked_ == leader.value()) return;
    // Once in a term is enough: a leader that cannot be reached from here must not be chased.
    if (followed_term_.exchange(term.value()) != term.value()) AtMostOnce() ? AbandonSoon(last) : TryAfter(last);
  }

  // A former leader that still runs answers soon, as after a transfer. One that hangs must not hold up the caller.
  void AbandonSoon(int number) {
    Executor& executor = router_.executor();
    (void)executor.RunAt(executor.Now() + kPatience, [self = this->shared_from_this(), number] {
      if (self->attempts_.latest() == number && self->is_away_)
        self->Answer(absl::UnknownError("the shard's former leader does not answer; the outcome is not known"));
    });
  }

  void Take(int number, const Routes::Target& target, Instant sent, Duration patience, Routes::Tried tried,
            Outcome<Result> outcome) {
    if constexpr (std::is_same_v<M, WriteKeys>) {
      // Callers index the outcomes, which may come from another node.
      if (outcome.ok() && outcome->size() < (message_.part == nullptr ? message_.writes.size() : 1)) {
        return Answer(absl::UnknownError("the shard's answer lacks outcomes; the outcome is not known"));
      }
    }
    if (outcome.ok()) {
      router_.routes_.Served(shard_, target);
      return Answer(std::move(outcome));
    }
    const absl::Status& status = outcome.status();
    const bool refused = absl::IsUnavailable(status), late = absl::IsDeadlineExceeded(status);
    const bool writes = std::is_same_v<M, WriteKeys> || AtMostOnce();
    const bool unknown = late || absl::IsUnknown(status) || (writes && AnswerWasLost(status));
    if (unknown) {
      attempts_.EndWithUnknownOutcome();
    } else {
      attempts_.EndWithoutEffect();
    }
    if (refused && IsSplitOf(status, shard_)) {
      router_.routes_.LearnSplit(shard_);
      return EndWithSplit();
    }
    bool may_queue = false;  // then silence says nothing about the leader
    if constexpr (std::is_same_v<M, WriteKeys>) may_queue = message_.HasAge();
    if (refused || (unknown && (!late || (patience >= kTimeToAnswer && !may_queue)))) {
      router_.routes_.Refused(shard_, target);  // the next try, or the next request, may find another leader
    }
    if (unknown && AtMostOnce()) return Answer(late ? status : absl::UnknownError(status.message()));
    if (number != attempts_.latest()) return;
    is_away_ = false;
    // A shard that has too much to do tells so of this try alone. An earlier one may have done the write, and then the
    // next one gets its answer.
    // Nor does it count if a try with only kPatience was too short to wait for a lock. A Lock is told so at once.
    const bool hurried = sent + patience < deadline_ && (may_queue || router_.executor().Now() - sent > patience / 2);
    const bool refused_again =
        (hurried || (std::is_same_v<M, WriteKeys> && MaybeDone())) && absl::IsResourceExhausted(status);
    if (!refused && !unknown && !refused_again) {
      // A try that another thread begins just now could still carry out the write.
      if (!attempts_.CloseAfter(number)) return;
      // An earlier try may have been applied before a copy of the client acknowledged the ID.
      if (absl::IsAlreadyExists(status) && WritesAtOnce() && MaybeDone()) return Answer(IdInUseAfterUnknownOutcome());
      return Answer(std::move(outcome));
    }
    if (refused_again || router_.executor().Now() >= last_redirect_) return TryLater(number, status);
    tried.nodes.push_back(NodeOf(target.replica));
    TryAfter(number, std::move(tried), status);
  }

  void TryLater(int number, const absl::Status& why) {
    Executor& executor = router_.executor();
    const Instant next = executor.Now() + kRetryPause;
    if (next < last_retry_) {
      is_away_ = false;
      WaitForNewLeader();
      (void)executor.RunAt(next, [self = this->shared_from_this(), number] { self->TryAfter(number); });
    } else {
      GiveUp(number, why);
    }
  }

  void GiveUp(int last, const absl::Status& why) {
    if (!attempts_.CloseAfter(last)) return;  // a later try decides
    if (std::is_same_v<M, WriteKeys> && MaybeDone()) {
      Answer(absl::IsUnknown(why) ? why : absl::DeadlineExceededError("no answer in time; the outcome is not known"));
    } else {
      Answer(router_.NobodyServed(shard_, why));
    }
  }

  // The shard is sealed, so no try that begins from now on can have an effect.
  void EndWithSplit() {
    absl::Status split = std::is_same_v<M, WriteKeys> && MaybeDone() ? SplitAfterUnknownOutcome() : SplitError(shard_);
    if constexpr (std::is_same_v<M, ReadKey> || std::is_same_v<M, WriteKeys> || std::is_same_v<M, ListenerCall>) {
      if (at_split_ == AtSplit::kReplan) return ContinueInChild(std::move(split));
    }
    Answer(std::move(split));
  }

  void ContinueInChild(absl::Status split) {
    if (answered_.exchange(true)) return;
    span_.End(split);
    auto pass = [self = this->shared_from_this()](const ShardMap& shards, Duration left) {
      return self->router_.AskByKey(M(self->message_), shards, left, AtSplit::kFail);
    };
    RunPasses<Result>(CallPasses(router_, deadline_, std::move(split)), std::move(pass), std::move(reply_));
  }

  void Answer(Outcome<Result> outcome) {
    if (answered_.exchange(true)) return;
    span_.End(outcome.status());
    reply_(std::move(outcome));
  }

  Router& router_;
  const ShardId shard_;
  const AtSplit at_split_;
  const TraceSpan span_;
  const M message_;
  const Instant deadline_;
  const Instant last_redirect_;  // later than this, a refusal is explained to the caller instead
  const Instant last_retry_;     // the same, for a try after a pause
  Reply<Result> reply_;          // for whoever sets answered_
  const std::shared_ptr<void> id_;
  std::atomic<bool> answered_ = false;
  std::atomic<bool> is_away_ = false;  // the last try was not answered yet
  std::atomic<bool> waits_for_leader_ = false;
  AttemptCounter attempts_;
  std::atomic<uint64_t> followed_term_ = 0;
  std::atomic<uint64_t> asked_ = 0;  // the replica that the last try went to
};

Router::Router(Cluster& cluster, Routes& routes, Random random, const StoreBudget& budget)
    : cluster_(cluster), routes_(routes), budget_(budget), random_(std::move(random)), ids_([this] {
        mutex_.AssertHeld();
        return random_.Next();
      }) {
  routes_.OnNewLeader([this](ShardId shard) { OnNewLeader(shard); });
}

Router::~Router() { routes_.OnNewLeader(nullptr); }

void Router::WaitForNewLeader(ShardId shard, const std::shared_ptr<Away>& request) {
  MutexLock lock(mutex_);
  AwayFromHere& away = away_[shard];
  if (away.requests.size() >= away.look_at) {
    std::erase_if(away.requests, [](const std::weak_ptr<Away>& each) { return each.expired(); });
    away.look_at = std::max<size_t>(64, 2 * away.requests.size());
  }
  away.requests.push_back(request);
}

void Router::OnNewLeader(ShardId shard) {
  std::vector<std::weak_ptr<Away>> requests;
  {
    MutexLock lock(mutex_);
    requests.swap(away_[shard].requests);
  }
  for (const std::weak_ptr<Away>& each : requests) {
    if (const std::shared_ptr<Away> request = each.lock()) request->TryNewLeader();
  }
}

absl::Status Router::NobodyServed(ShardId shard, const absl::Status& why) const {
  absl::Status status =
      absl::UnavailableError(absl::StrCat(routes_.Describe(shard, CauseOfRefusal(why)), "; nothing was done"));
  const std::vector<std::string> missing = routes_.MissingForQuorum(shard);
  if (missing.empty()) return status;
  kv::v1::NoQuorum details;
  details.set_shard(shard);
  for (const std::string& node : missing) details.add_missing_nodes(node);
  status.SetPayload(kNoQuorumUrl, absl::Cord(details.SerializeAsString()));
  return status;
}

template <typename M>
Future<ResultOf<M>> Router::AskShard(ShardId shard, M message, Duration timeout, AtSplit at_split,
                                     std::shared_ptr<void> id) {
  if constexpr (std::is_same_v<M, WriteKeys>) {
    // The leader checks this too, but such a request may not even reach it.
    if (absl::Status fits = CheckEntrySize(message); !fits.ok()) return ResolvedFuture<ResultOf<M>>(std::move(fits));
  }
  const Instant deadline = executor().Now() + timeout;
  auto [future, reply] = MakeFuture<ResultOf<M>>(executor(), deadline);
  std::make_shared<Request<M>>(*this, shard, std::move(message), deadline, timeout, std::move(reply), at_split,
                               std::move(id))
      ->TryAfter(0);
  return std::move(future);
}

template <typename M>
Future<ResultOf<M>> Router::AskAnyCopy(ShardId shard, M message, Duration timeout, AtSplit at_split) {
  const Instant deadline = executor().Now() + timeout;
  auto [future, reply] = MakeFuture<ResultOf<M>>(executor(), deadline);
  struct Tries : std::enable_shared_from_this<Tries> {
    Router& router;
    ShardId shard;
    M message;
    Instant deadline;
    AtSplit at_split;
    std::vector<Address<Replica>> copies;
    Reply<ResultOf<M>> reply;
    TraceSpan span = StartShardSpan(router.tracer(), shard, message);

    Tries(Router& to, ShardId of, M what, Instant until, AtSplit then, Reply<ResultOf<M>> to_caller)
        : router(to),
          shard(of),
          message(std::move(what)),
          deadline(until),
          at_split(then),
          reply(std::move(to_caller)) {
      copies = router.routes_.Reachable(shard);
    }
    void Answer(Outcome<ResultOf<M>> outcome) {
      span.End(outcome.status());
      reply(std::move(outcome));
    }

    void Next() {
      const Duration left = deadline - router.executor().Now();
      if (copies.empty() || router.routes_.HasSplit(shard)) {
        message.freshness = {};
        router.AskShard(shard, std::move(message), left, at_split)
            .Then([self = this->shared_from_this()](auto outcome) { self->Answer(std::move(outcome)); });
        return;
      }
      const Address<Replica> copy = std::move(copies.back());
      copies.pop_back();
      copy.Ask(M(message), std::min(left, kPatience)).Then([self = this->shared_from_this()](auto outcome) {
        if (outcome.ok()) return self->Answer(std::move(outcome));
        if (IsSplitOf(outcome.status(), self->shard)) self->router.routes_.LearnSplit(self->shard);
        self->Next();
      });
    }
  };
  std::make_shared<Tries>(*this, shard, std::move(message), deadline, at_split, std::move(reply))->Next();
  return std::move(future);
}

template <typename M>
Future<ResultOf<M>> Router::AskUnknownHolder(ShardId shard, const M& message, Duration timeout) {
  using ToCaller = Reply<ResultOf<M>>;
  auto [future, reply] = MakeFuture<ResultOf<M>>();
  const auto caller = std::make_shared<FanIn<ToCaller>>(std::move(reply), [shard](ToCaller unanswered) {
    unanswered(absl::AbortedError(
        absl::StrCat("the read snapshot expired, or its replica of ", ShardName(shard), " has stopped; read again")));
  });
  const std::shared_ptr<const ClusterMap> known = routes_.shared_map();
  for (const ClusterMap::Node& node : known->nodes) {
    const absl::StatusOr<Address<Replica>> replica = cluster_.Lookup<Replica>(ReplicaName(shard, node.name));
    if (!replica.ok()) continue;
    replica->Ask(M(message), timeout).Then([caller](Outcome<ResultOf<M>> outcome) {
      const absl::Status& status = outcome.status();
      const bool from_holder = status.ok() || absl::IsResourceExhausted(status) || absl::IsDataLoss(status);
      if (!from_holder) return;
      ToCaller first;
      caller->Update([&](ToCaller& waiting) { first = std::exchange(waiting, {}); });
      first(std::move(outcome));
    });
  }
  return std::move(future);
}

template <typename M>
Future<ResultOf<M>> Router::AskHolderOrLeader(ShardId shard, uint64_t view, M message, Duration timeout) {
  if (view == 0) return AskShard(shard, std::move(message), timeout);
  if (!IsPinned(view)) {
    auto [future, reply] = MakeFuture<ResultOf<M>>();
    auto finish = [this, shard, message, deadline = executor().Now() + timeout,
                   reply = std::move(reply)](Outcome<ResultOf<M>> outcome) mutable {
      if (!absl::IsAborted(outcome.status()) && !IsSplit(outcome.status())) return reply(std::move(outcome));
      // A former leader has the view. If it hangs, the caller needs time to go on without it.
      AskUnknownHolder(shard, message, (deadline - executor().Now()) / 2).Then(std::move(reply));
    };
    AskShard(shard, std::move(message), timeout).Then(std::move(finish));
    return std::move(future);
  }
  const std::string node = routes_.NodeNameOf(MakeReplicaId(HolderOf(view), 0));
  const absl::StatusOr<Address<Replica>> holder = cluster_.Lookup<Replica>(ReplicaName(shard, node));
  if (holder.ok()) return holder->Ask(std::move(message), timeout);
  return ResolvedFuture<ResultOf<M>>(
      absl::AbortedError(absl::StrCat("the read snapshot of ", ShardName(shard), " was on ", node,
                                      ", which has stopped or given up that replica; start again")));
}

std::shared_ptr<void> Router::AssignId(WriteKeys& request) {
  if (request.id.given()) return nullptr;
  {
    MutexLock lock(mutex_);
    request.id = ids_.Next();
  }
  return std::make_shared<OwnId>(*this, request.id);
}

Future<ListenerAnswer> Router::AskByKey(ListenerCall&& call, const ShardMap& shards, Duration timeout,
                                        AtSplit at_split) {
  const ShardId shard = shards.ShardOfSlot(call.slot);
  return AskShard(shard, std::move(call), timeout, at_split);
}

Future<KeyReading> Router::AskByKey(ReadKey&& read, const ShardMap& shards, Duration timeout, AtSplit at_split) {
  const ShardId shard = shards.ShardOf(read.key);
  if (!read.freshness.linearizable()) return AskAnyCopy(shard, std::move(read), timeout, at_split);
  return AskShard(shard, std::move(read), timeout, at_split);
}

Future<std::vector<WriteOutcome>> Router::AskByKey(WriteKeys&& request, const ShardMap& shards, Duration timeout,
                                                   AtSplit at_split) {
  const std::optional<ShardId> shard = OnlyShardOf(request, shards);
  if (!shard.has_value()) {
    return ResolvedFuture<std::vector<WriteOutcome>>(absl::InvalidArgumentError("the keys are in several shards"));
  }
  std::shared_ptr<void> id = AssignId(request);
  return AskShard(*shard, std::move(request), timeout, at_split, std::move(id));
}

Future<KeyReading> Router::Read(ReadKey read, Duration timeout) {
  return AskByKey(std::move(read), map(), timeout, AtSplit::kReplan);
}

Future<KeyReadings> Router::ReadBatch(ShardId shard, ReadKeyBatch batch, Duration timeout) {
  if (!batch.freshness.linearizable()) return AskAnyCopy(shard, std::move(batch), timeout);
  return AskShard(shard, std::move(batch), timeout);
}

Future<std::vector<WriteOutcome>> Router::Write(WriteKeys request, Duration timeout) {
  return AskByKey(std::move(request), map(), timeout, AtSplit::kReplan);
}

Future<std::vector<WriteOutcome>> Router::WriteToShard(ShardId shard, WriteKeys request, Duration timeout) {
  std::shared_ptr<void> id = AssignId(request);
  return AskShard(shard, std::move(request), timeout, AtSplit::kFail, std::move(id));
}

Future<std::vector<WriteOutcome>> Router::WritePart(ShardId shard, WriteKeys request, Duration timeout) {
  return AskShard(shard, std::move(request), timeout);
}

Future<ScanResult> Router::Barrier(ShardId shard, BarrierStep step, uint64_t view, Duration timeout) {
  // A leader's reply does not tell whether it had the view to drop.
  if (view != 0 && !IsPinned(view)) return AskUnknownHolder(shard, step, timeout);
  return AskHolderOrLeader(shard, view, step, timeout);
}

template <typename M>
Future<ResultOf<M>> Router::AskLocalLeader(ShardId shard, M message, Duration timeout) {
  Routes::Tried tried;
  const absl::StatusOr<Routes::Target> leader = routes_.Find(shard, tried);
  // A replica that knows no leader holds its requests. The caller of a read has a faster way, through another node.
  const bool accepts_guess = std::is_same_v<M, WriteKeys>;
  if (leader.ok() && leader->here && (accepts_guess || !leader->guessed)) {
    return leader->address.Ask(std::move(message), timeout);
  }
  return ResolvedFuture<ResultOf<M>>(absl::UnavailableError("another node leads; nothing was done"));
}

Future<KeyReadings> Router::ReadLocally(ShardId shard, ReadKeyBatch batch, Duration timeout) {
  return AskLocalLeader(shard, std::move(batch), timeout);
}

Future<std::vector<WriteOutcome>> Router::WriteLocally(ShardId shard, WriteKeys request, Duration timeout) {
  return AskLocalLeader(shard, std::move(request), timeout);
}

Future<ChangePage> Router::Changes(ShardId shard, ReadChanges read, Duration timeout) {
  return AskShard(shard, std::move(read), timeout);
}

Future<ListenerAnswer> Router::CallListener(ListenerCall call, Duration timeout) {
  return AskByKey(std::move(call), map(), timeout, AtSplit::kReplan);
}

Future<ScanResult> Router::Scan(ShardId shard, ScanShard scan, Duration timeout) {
  if (!routes_.knows_shards()) return ResolvedFuture<ScanResult>(ShardsUnknown());
  if (!scan.freshness.linearizable() && !scan.after_proposals) return AskAnyCopy(shard, std::move(scan), timeout);
  const uint64_t view = scan.view;
  return AskHolderOrLeader(shard, view, std::move(scan), timeout);
}

Future<ScanResult> Router::ScanByTag(ScanShard scan, Duration timeout) {
  auto pass = [this, scan = std::move(scan)](const ShardMap& shards, Duration left) {
    return Scan(shards.ShardOf(scan.request.prefix), scan, left);
  };
  return Replan<ScanResult>(*this, executor().Now() + timeout, std::move(pass));
}

Future<ShardScans> Router::ScanNode(uint32_t node, ScanShards scan, Duration timeout) {
  const absl::StatusOr<Address<Store>> store = cluster_.Lookup<Store>(NodeName(node));
  return store.ok() ? store->Ask(std::move(scan), timeout) : ResolvedFuture<ShardScans>(store.status());
}

Future<KeyReading> Router::ReadMapRow(Duration timeout) { return AskShard(kMapShard, ReadKey{kMapKey}, timeout); }

Future<std::vector<WriteOutcome>> Router::WriteMapRow(std::string row, uint64_t if_epoch, Duration timeout) {
  return WriteToShard(kMapShard, OneWrite({kMapKey, std::move(row), Condition::IfVersion(if_epoch)}), timeout);
}

Future<ShardState> Router::State(ShardId shard, Duration timeout) { return AskShard(shard, GetShardState{}, timeout); }

Future<uint64_t> Router::Mark(ShardId shard, Duration timeout) { return AskShard(shard, MarkContent{}, timeout); }

Future<uint64_t> Router::Track(ShardId shard, const TrackChanges& track, Duration timeout) {
  return AskShard(shard, track, timeout);
}

Future<BucketPart> Router::ReadPart(ShardId shard, ReadBucketPart read, Duration timeout) {
  const uint64_t view = read.view;
  return AskHolderOrLeader(shard, view, std::move(read), timeout);
}

Future<ShardMap> Router::ConfirmShardCount(int64_t size, Duration timeout) {
  if (!routes_.knows_shards()) return ResolvedFuture<ShardMap>(ShardsUnknown());
  return Replan<ShardMap>(*this, executor().Now() + timeout, [this, size](const ShardMap& shards, Duration left) {
    if (size <= shards.size()) return ResolvedFuture<ShardMap>(shards);
    if (size > shards.max_size()) return ResolvedFuture<ShardMap>(ForeignTokenError());
    // Shards split in order, so there are no more of them while this one serves a linearizable read.
    const ShardId next = shards.next_to_split();
    auto [probed, reply] = MakeFuture<ShardMap>();
    AskShard(next, ReadKey{TagWithin(shards.RangeOf(next)), /*max_value_bytes=*/0}, left)
        .Then([reply = std::move(reply)](const absl::StatusOr<KeyReading>& reading) mutable {
          reply(reading.ok() ? ForeignTokenError() : reading.status());
        });
    return std::move(probed);
  });
}

}  // namespace troupe
