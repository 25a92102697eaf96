#include "kvstore/watch/watch_service.h"

#include <optional>
#include <utility>

#include "actor/actor.h"
#include "cluster/cluster.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/service/router.h"
#include "kvstore/watch/watch_cursor.h"
#include "kvstore/watch/watch_hub.h"
#include "kvstore/watch/watch_inbox.h"

namespace troupe {
namespace {

using WatchItemKind = WatchInbox::Item::Kind;

struct FlushWatches {};
struct TickWatches {};
struct EndWatchPause {};

// Drives the hub. It has no timer while there are no watchers.
class WatchDriver : public Actor<WatchDriver> {
 public:
  WatchDriver(Router* router, std::shared_ptr<WatchInbox> inbox, const WatchLimits& limits)
      : router_(*router), inbox_(std::move(inbox)), limits_(limits) {}
  // Not the Stopping hook, which does not run when the actor system is destroyed.
  ~WatchDriver() override {
    inbox_->Close();
    if (hub_.has_value()) hub_->EndAll(WatchInbox::StoppingError());
  }

  void Started(Context& context) {
    const auto read = [this, context](ShardId shard, ReadChanges changes, Duration timeout,
                                      WatchHubHost::OnPage on_page) mutable {
      context.Then(router_.Changes(shard, std::move(changes), timeout),
                   [this, on_page = std::move(on_page)](absl::StatusOr<ChangePage> page) {
                     on_page(page, router_.executor().Now());
                     inbox_->Wake();
                   });
    };
    const auto make_next = [this](WatcherId id) {
      return [inbox = inbox_, id] { inbox->Post(WatchItemKind::kReady, id); };
    };
    hub_.emplace(WatchHubHost{[this] { return router_.map(); }, read, make_next}, limits_);
    inbox_->Open([self = context.self()] { self.Tell(FlushWatches{}); });
  }

  void Handle(FlushWatches, Context& context) {
    const Instant now = context.Now();
    for (WatchInbox::Item& item : inbox_->Take()) Apply(item, now);
    if (hub_->Flush(now)) inbox_->Wake();
    if (hub_->next_flush() != Instant::Never() && !std::exchange(pauses_, true)) {
      context.After(hub_->next_flush() - now, EndWatchPause{});
    }
    const WatchStats stats = hub_->stats();
    inbox_->Publish(stats);
    if (stats.watchers > 0 && !std::exchange(ticks_, true)) context.After(WatchHub::kTickEvery, TickWatches{});
  }

  void Handle(EndWatchPause, Context&) {
    pauses_ = false;
    inbox_->Wake();
  }

  void Handle(TickWatches, Context& context) {
    ticks_ = false;
    hub_->Tick(context.Now());
    inbox_->Wake();
  }

 private:
  void Apply(WatchInbox::Item& item, Instant now) {
    switch (item.kind) {
      case WatchItemKind::kArrive:
        return hub_->Add(item.id, std::move(item.arrival->spec), std::move(item.arrival->caller), now);
      case WatchItemKind::kReady:
        return hub_->OnCallerReady(item.id, now);
      case WatchItemKind::kCancel:
        return hub_->End(item.id, absl::CancelledError("the watch was cancelled"));
      case WatchItemKind::kRejectCursor:
        return hub_->End(item.id, WatchCannotResume("the cursor has more shards than this cluster"));
      case WatchItemKind::kStop:
        return hub_->EndAll(WatchInbox::StoppingError());
    }
  }

  Router& router_;
  const std::shared_ptr<WatchInbox> inbox_;
  const WatchLimits limits_;
  std::optional<WatchHub> hub_;
  bool ticks_ = false;
  bool pauses_ = false;
};

}  // namespace

WatchService::WatchService(Cluster& cluster, Router& router, const WatchLimits& limits)
    : cluster_(cluster), router_(router), limits_(limits), inbox_(std::make_shared<WatchInbox>(limits.watchers)) {}

WatchService::~WatchService() { inbox_->Close(); }

void WatchService::Start() { cluster_.system().Spawn<WatchDriver>(SpawnOptions{}, &router_, inbox_, limits_); }

WatchHandle WatchService::Watch(const kv::v1::WatchRequest& request, WatchCaller caller) {
  absl::StatusOr<WatchSpec> spec = ParseWatchRequest(request, cluster_.self().cluster_id, router_.map());
  if (!spec.ok()) {
    if (absl::IsOutOfRange(spec.status())) inbox_->CountRejectedCursor();
    caller.end(spec.status());
    return nullptr;
  }
  const int shards = spec->scope.map.size();
  auto arrival = std::make_unique<WatchInbox::Arrival>(WatchInbox::Arrival{*std::move(spec), std::move(caller)});
  const absl::StatusOr<WatcherId> id = inbox_->Arrive(arrival);
  if (!id.ok()) {
    arrival->caller.end(id.status());
    return nullptr;
  }
  // The hub holds a cursor of a later map until this node knows of its splits.
  if (shards > router_.map().size()) {
    router_.ConfirmShardCount(shards, kDefaultTimeout)
        .Then([inbox = inbox_, id = *id](const absl::StatusOr<ShardMap>& map) {
          absl::IsInvalidArgument(map.status()) ? inbox->Post(WatchItemKind::kRejectCursor, id) : inbox->Wake();
        });
  }
  return {inbox_.get(), [inbox = inbox_, id = *id](void*) { inbox->Post(WatchItemKind::kCancel, id); }};
}

void WatchService::Stop() { inbox_->Post(WatchItemKind::kStop); }

WatchStats WatchService::stats() const { return inbox_->stats(); }

}  // namespace troupe
