// The owner's reads and commits of actors' rows, and its probes of full disks.
#include <algorithm>
#include <optional>
#include <vector>

#include "cluster/app/virtual_calls.h"
#include "durable/actors/actor_reader.h"
#include "durable/actors/hosts/host_directory.h"
#include "durable/actors/hosts/turn_spans.h"
#include "durable/actors/owner/shard_owner.h"
#include "durable/actors/reserved_types.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/slots.h"
#include "kvstore/leases/shard_scan.h"
#include "kvstore/service/router.h"
#include "kvstore/store/task_runner.h"

namespace troupe::durable {
namespace {

constexpr Duration kDiskProbeInterval = absl::Milliseconds(500);
constexpr Duration kFullActorsInterval = absl::Seconds(1);

absl::Status FencedError() { return absl::AbortedError("the actor has changed since it was loaded"); }

}  // namespace

void ShardOwner::Load(const ActorPtr& actor, size_t max_bytes, Reply<void> loaded, const TraceSpan& span,
                      Context& context) {
  span.SetAttribute("troupe.actor", actor->name());
  const Instant deadline = context.Now() + kDefaultTimeout;
  Await(actor, env_.runner.Start(LoadActor(env_.router, actor->name(), max_bytes, deadline), deadline), context,
        [this, context, span, loaded = std::move(loaded)](Activation& activation,
                                                          absl::StatusOr<LoadedActor> stored) mutable {
          span.End(stored.status());
          loaded(absl::OkStatus());  // after a failure, Abort arranges the next wake
          if (absl::IsOutOfRange(stored.status())) table_.NoteLarge(activation.record().name());
          if (!stored.ok()) return stored.status();
          shard_clock_ = stored->shard_clock;
          shard_clock_read_ = context.Now();
          const bool in_process = env_.hosts.FindLocal(TypeOfActor(activation.record().name())) != nullptr;
          if (absl::Status parsed = activation.Load(*std::move(stored), in_process); !parsed.ok()) return parsed;
          Measure(activation, context);
          return absl::OkStatus();
        });
}

void ShardOwner::StartStorageIo(const ActorPtr& actor, Activation::Output& output, Context& context) {
  for (const PageRead& read : output.pages) {
    const Instant deadline = context.Now() + kDefaultTimeout;
    auto reading =
        ReadQueue(env_.router, read.prefix, read.from, read.limit, deadline, /*memory=*/nullptr, read.max_bytes);
    Await(actor, env_.runner.Start(std::move(reading), deadline), context, [read](Activation& activation, auto page) {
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
}

void ShardOwner::Commit(const ActorPtr& actor, WriteKeys commit, Context& context) {
  const bool removes = !commit.writes.front().value.has_value();
  const bool adds_data = commit.adds_data.value_or(true);
  SharedSpans spans = SharedSpans::ForStorage(env_.router.tracer(), "actor.commit", actor->activation.record());
  commit.traceparent = spans.context();
  Await(actor, env_.router.WriteLocally(shard_, std::move(commit), kDefaultTimeout), context,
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
          Measure(activation, context);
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

void ShardOwner::OnDisksFull(const absl::Status& refusal, bool adds_data, Context& context) {
  if (shortage_.refusal.ok()) Later("disks", kDiskProbeInterval, &ShardOwner::ProbeDisks, context);
  shortage_ = {refusal, shortage_.total || !adds_data};
}

WriteKeys ShardOwner::Barrier() const {
  return OneWrite({.key = TagWithin(env_.router.map().RangeOf(shard_)) + "barrier", .kind = SystemKind::kActor});
}

// The shortage ends in two steps: first the reserve is back, and then there is space for data.
void ShardOwner::ProbeDisks(Context& context) {
  const bool adds_data = !shortage_.total;
  WriteKeys probe = Barrier();
  probe.adds_data = adds_data;
  context.Then(env_.router.WriteLocally(shard_, std::move(probe), kDefaultTimeout),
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

void ShardOwner::Measure(const Activation& activation, Context& context) {
  const std::string& name = activation.record().name();
  const std::string_view type = TypeOfActor(name);
  census_->SetInboxBytes(name, activation.inbox().bytes() + activation.record().head().overflow().bytes());
  // If the outboxes of feeds did not count, each feed could exceed the limit on its type's backlog by a full outbox.
  if (type == kFeedActorType) {
    const MessageQueue& outbox = activation.outbox();
    const auto fed =
        std::ranges::find_if(outbox.items(), [](const auto& item) { return !item.second.message.response(); });
    const bool feeds = fed != outbox.items().end();
    census_->SetFeedBytes(name, feeds ? TypeOfActor(fed->second.message.call().actor()) : "",
                          feeds ? outbox.bytes() : 0);
  }
  uint32_t inbox_capacity = 0;
  if (activation.record().head().inbox().size() != 0) {
    const VirtualType* const local = env_.hosts.FindLocal(type);
    inbox_capacity = local != nullptr ? local->inbox_capacity : env_.hosts.catalog().InboxCapacityOf(type);
  }
  full_.Measure(activation, inbox_capacity);
  if (!full_.empty()) Later("full", kFullActorsInterval, &ShardOwner::ReportFullActors, context);
}

void ShardOwner::ReportFullActors(Context& context) {
  full_.Report();
  if (!full_.empty()) Later("full", kFullActorsInterval, &ShardOwner::ReportFullActors, context);
}

}  // namespace troupe::durable
