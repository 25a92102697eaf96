#include "kvstore/admin/placement_service.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/admin/placement_report.h"
#include "kvstore/admin/placement_upgrade.h"
#include "kvstore/admin/restore_space.h"
#include "kvstore/admin/split_report.h"
#include "kvstore/placement/map_events.h"
#include "kvstore/placement/operator_changes.h"
#include "kvstore/placement/placement.h"
#include "kvstore/store/fan_in.h"

namespace troupe {
namespace {

constexpr Duration kMaxStepTimeout = absl::Seconds(1);
constexpr Duration kAdmissionPause = absl::Milliseconds(50);
// With less time than this left, a retry would only replace a clear error with a timeout.
constexpr Duration kTimeForRetry = absl::Milliseconds(200);

absl::Status NoMapYet() { return absl::UnavailableError("this node has no cluster map yet; retry in a moment"); }

absl::Status MapKeepsChanging() {
  return absl::UnavailableError("the cluster map kept changing, so this change was not made; retry");
}

absl::Status Prefixed(const std::string& prefix, const absl::Status& status) {
  return {status.code(), absl::StrCat(prefix, ": ", status.message())};
}

// Orders one planned split as the AutoSplitter would, except that the calling restore does not defer it.
void SplitForRestore(PlacementService& service, const PlacementObserver& observer, Duration step_timeout,
                     absl::AnyInvocable<void(const absl::Status&)> done) {
  auto order = [&service, step_timeout, done = std::move(done)](PlacementSnapshot snapshot) mutable {
    snapshot.backup_or_restore = false;
    if (WhySplitsAreDeferred(snapshot).has_value()) return done(absl::OkStatus());
    service.ChangeMap(OrderPlannedSplit, step_timeout).Then(std::move(done));
  };
  observer.Observe(std::min(step_timeout, kMaxStepTimeout), std::move(order));
}

}  // namespace

void PlacementService::GetPlacement(const cluster::v1::GetPlacementRequest&, Duration timeout,
                                    Done<cluster::v1::Placement> done) {
  observer_.Observe(std::min(timeout / 2, kMaxStepTimeout),
                    [done = std::move(done)](const PlacementSnapshot& snapshot) mutable {
                      if (snapshot.map.epoch == 0) return done(NoMapYet());
                      done(ReportPlacement(snapshot, AssessReplication(snapshot)));
                    });
}

template <typename Response>
void PlacementService::Change(Edit<Response> edit, Instant deadline, Done<Response> done) {
  ReadMap(deadline, [this, edit, deadline, done = std::move(done)](absl::StatusOr<ClusterMap> before) mutable {
    if (!before.ok()) return done(before.status());
    ClusterMap after = *before;
    absl::StatusOr<Response> response = edit(after);
    if (absl::IsUnavailable(response.status()) && Left(deadline) > kTimeForRetry) {
      Executor& executor = router_.executor();
      (void)executor.RunAt(executor.Now() + kAdmissionPause, [this, edit, deadline, done = std::move(done)]() mutable {
        Change(std::move(edit), deadline, std::move(done));
      });
      return;
    }
    if (!response.ok()) return done(std::move(response));
    Commit(*std::move(before), std::move(after), deadline,
           [this, edit, deadline, response, done = std::move(done)](const absl::StatusOr<ClusterMap>& map) mutable {
             if (map.ok()) return done(std::move(response));
             if (!absl::IsAborted(map.status())) return done(map.status());
             if (Left(deadline) < kTimeForRetry) return done(MapKeepsChanging());
             Change(std::move(edit), deadline, std::move(done));
           });
  });
}

void PlacementService::DrainNode(const cluster::v1::DrainNodeRequest& request, Duration timeout,
                                 Done<cluster::v1::DrainNodeResponse> done) {
  using Response = cluster::v1::DrainNodeResponse;
  const auto edit = [this, request](ClusterMap& map) -> absl::StatusOr<Response> {
    absl::Status status = CheckAdmitted(map, request.name());
    if (status.ok()) status = SetDraining(map, request.name(), !request.undo());
    if (!status.ok()) return status;
    return Response();
  };
  Change<Response>(edit, router_.executor().Now() + timeout, std::move(done));
}

void PlacementService::DecommissionNode(const cluster::v1::DecommissionNodeRequest& request, Duration timeout,
                                        Done<cluster::v1::DecommissionNodeResponse> done) {
  using Response = cluster::v1::DecommissionNodeResponse;
  const auto edit = [this, request](ClusterMap& map) -> absl::StatusOr<Response> {
    if (absl::Status admitted = CheckAdmitted(map, request.name()); !admitted.ok()) return admitted;
    Response response;
    if (request.cancel()) {
      if (absl::Status cancelled = CancelDecommission(map, request.name()); !cancelled.ok()) return cancelled;
      response.set_node_id(
          std::ranges::find(map.nodes.rbegin(), map.nodes.rend(), request.name(), &ClusterMap::Node::name)->id);
      return response;
    }
    const absl::StatusOr<std::string> id = Decommission(map, observer_.Conditions(map), request.name());
    if (!id.ok()) return id.status();
    response.set_node_id(*id);
    return response;
  };
  Change<Response>(edit, router_.executor().Now() + timeout, std::move(done));
}

void PlacementService::ConfigurePlacement(const cluster::v1::ConfigurePlacementRequest& request, Duration timeout,
                                          Done<cluster::v1::ConfigurePlacementResponse> done) {
  using Response = cluster::v1::ConfigurePlacementResponse;
  const auto edit = [request](ClusterMap& map) -> absl::StatusOr<Response> {
    absl::Status status;
    if (request.has_replication_factor()) status = SetReplicationFactor(map, request.replication_factor());
    if (status.ok() && request.has_restoring())
      status = SetRestoring(map, request.restoring(), request.restored_from());
    if (status.ok() && request.number_floor() != 0) status = RaiseNumberFloor(map, request.number_floor());
    if (status.ok() && request.has_shards()) status = SetWantedShards(map, request.shards());
    if (!status.ok()) return status;
    if (request.has_paused()) map.paused = request.paused();
    if (request.has_pace_catch_up()) map.unpaced_catch_up = !request.pace_catch_up();
    if (request.has_shards() || request.has_auto_split()) SetAutoSplit(map, request.auto_split());
    if (request.has_expected_bytes()) PlanForBytes(map, request.expected_bytes(), request.expected_max_shards());
    Response response;
    response.set_wanted_shards(static_cast<uint32_t>(map.ShardsPlanned()));
    response.set_unpaced_catch_up(map.unpaced_catch_up);
    return response;
  };
  const Instant deadline = router_.executor().Now() + timeout;
  if (!request.has_expected_bytes()) return Change<Response>(edit, deadline, std::move(done));
  Change<Response>(edit, deadline, [this, deadline, done = std::move(done)](absl::StatusOr<Response> planned) mutable {
    if (!planned.ok()) return done(std::move(planned));
    SplitForRestore(*this, observer_, Left(deadline) / 2,
                    [planned, done = std::move(done)](const absl::Status& ordered) mutable {
                      ordered.ok() ? done(std::move(planned)) : done(ordered);
                    });
  });
}

void PlacementService::ReserveSpace(const cluster::v1::ReserveSpaceRequest& request, Duration timeout,
                                    Done<cluster::v1::ReserveSpaceResponse> done) {
  const std::shared_ptr<const ClusterMap> map = router_.routes().shared_map();
  if (map->epoch == 0) return done(NoMapYet());
  ReserveRestoreSpace(cluster_, map, request.bytes(), std::min(timeout / 2, kMaxStepTimeout), std::move(done));
}

Future<void> PlacementService::ChangeMap(std::function<absl::Status(ClusterMap&)> change, Duration timeout) {
  using Response = cluster::v1::ConfigurePlacementResponse;
  const auto edit = [change = std::move(change)](ClusterMap& map) -> absl::StatusOr<Response> {
    if (absl::Status status = change(map); !status.ok()) return status;
    return Response();
  };
  auto [changed, reply] = MakeFuture<void>();
  Change<Response>(edit, router_.executor().Now() + timeout,
                   [reply = std::move(reply)](const absl::StatusOr<Response>& done) mutable { reply(done.status()); });
  return std::move(changed);
}

absl::Status PlacementService::CheckAdmitted(const ClusterMap& map, const std::string& name) const {
  const auto is_joining = [&](const swim::Member& member) {
    return member.node.name == name && member.state == swim::State::kAlive && map.Find(member.node.id) == nullptr;
  };
  if (std::ranges::none_of(cluster_.Members(), is_joining)) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat("node ", name, " has joined but is not in the cluster map yet; retry"));
}

void PlacementService::ReadMap(Instant deadline, Done<ClusterMap> done) {
  router_.ReadMapRow(Left(deadline)).Then([done = std::move(done)](const absl::StatusOr<KeyReading>& row) mutable {
    if (!row.ok()) return done(Prefixed("cannot read the cluster map", row.status()));
    if (!row->record.has_value()) return done(NoMapYet());
    done(DecodeClusterMap(row->record->value, row->record->version));
  });
}

void PlacementService::Commit(ClusterMap before, ClusterMap after, Instant deadline, Done<ClusterMap> done) {
  std::vector<std::string> nodes = {cluster_.self().name};
  // No node may serve once a restore writes, and all should when it has ended.
  if (after.restoring || before.restoring) {
    for (const swim::Member& member : cluster_.Members()) {
      if (member.node.name != nodes.front()) nodes.push_back(member.node.name);
    }
  }
  Done<ClusterMap> adopt = [this, deadline, nodes = std::move(nodes),
                            done = std::move(done)](absl::StatusOr<ClusterMap> map) mutable {
    if (!map.ok()) return done(std::move(map));
    Distribute(*map, nodes, deadline, [map, done = std::move(done)](const absl::Status& taken) mutable {
      map->restoring && !taken.ok() ? done(taken) : done(std::move(map));
    });
  };
  if (after == before) return adopt(std::move(after));
  Future<std::vector<WriteOutcome>> written =
      router_.WriteMapRow(EncodeClusterMap(after), before.epoch, Left(deadline));
  std::move(written).Then([this, before = std::move(before), after = std::move(after), adopt = std::move(adopt)](
                              const absl::StatusOr<std::vector<WriteOutcome>>& outcomes) mutable {
    if (!outcomes.ok()) return adopt(Prefixed("cannot write the cluster map", outcomes.status()));
    if (!outcomes->front().condition_held) return adopt(absl::AbortedError("the cluster map has changed"));
    after.epoch = outcomes->front().version;
    for (NodeEvent& event : DescribeMapChange(before, after)) cluster_.health().events().Add(std::move(event));
    adopt(std::move(after));
  });
}

void PlacementService::Distribute(const ClusterMap& map, const std::vector<std::string>& nodes, Instant deadline,
                                  StatusDone done) {
  const auto answers = std::make_shared<FanIn<absl::Status>>(absl::OkStatus(), std::move(done));
  for (const std::string& node : nodes) {
    const absl::StatusOr<Address<Placement>> placement = cluster_.Lookup<Placement>(PlacementName(node));
    if (!placement.ok()) continue;
    placement->Ask(TakeMap{map}, StepTimeout(deadline)).Then([answers, node](const absl::Status& taken) {
      if (taken.ok()) return;
      answers->Update([&](absl::Status& all) {
        all = absl::UnavailableError(absl::StrCat("node ", node, " has not taken the cluster map: ", taken.message()));
      });
    });
  }
}

void PlacementService::GetUpgrade(const cluster::v1::GetUpgradeRequest&, Duration timeout,
                                  Done<cluster::v1::Upgrade> done) {
  const std::shared_ptr<const ClusterMap> map = router_.routes().shared_map();
  if (map->epoch == 0) return done(NoMapYet());
  DescribeUpgrade(*map, router_.executor().Now() + timeout, std::move(done));
}

void PlacementService::DescribeUpgrade(const ClusterMap& map, Instant deadline, Done<cluster::v1::Upgrade> done) {
  observer_.AskProfiles(UpgradeParticipants(map, cluster_.Members()), StepTimeout(deadline),
                        [version = map.version, done = std::move(done)](
                            const std::vector<ProfiledNode>& nodes) mutable { done(ReportUpgrade(version, nodes)); });
}

void PlacementService::FinalizeUpgrade(const cluster::v1::FinalizeUpgradeRequest&, Duration timeout,
                                       Done<cluster::v1::Upgrade> done) {
  Finalize(router_.executor().Now() + timeout, std::move(done));
}

// The compare-and-swap is on the map whose nodes were checked, so no other node can have got a replica meanwhile.
void PlacementService::Finalize(Instant deadline, Done<cluster::v1::Upgrade> done) {
  ReadMap(deadline, [this, deadline, done = std::move(done)](absl::StatusOr<ClusterMap> map) mutable {
    if (!map.ok()) return done(map.status());
    if (map->version >= kNewestClusterVersion) return AnnounceVersion(*std::move(map), deadline, std::move(done));
    RaiseFormats(*map, deadline, [this, deadline, before = *map, done = std::move(done)](absl::Status raised) mutable {
      if (!raised.ok()) return done(std::move(raised));
      ClusterMap after = before;
      RaiseVersion(after, kNewestClusterVersion);
      Commit(std::move(before), std::move(after), deadline,
             [this, deadline, done = std::move(done)](absl::StatusOr<ClusterMap> committed) mutable {
               if (committed.ok()) return AnnounceVersion(*std::move(committed), deadline, std::move(done));
               if (!absl::IsAborted(committed.status())) return done(committed.status());
               if (Left(deadline) < kTimeForRetry) return done(MapKeepsChanging());
               Finalize(deadline, std::move(done));
             });
    });
  });
}

void PlacementService::RaiseFormats(const ClusterMap& map, Instant deadline, StatusDone done) {
  auto raise = [this, deadline, done = std::move(done)](const std::vector<ProfiledNode>& nodes) mutable {
    if (absl::Status ready = CheckCanFinalize(nodes); !ready.ok()) return done(std::move(ready));
    const auto answers = std::make_shared<FanIn<absl::Status>>(absl::OkStatus(), std::move(done));
    for (const ProfiledNode& node : nodes) {
      auto record = [answers, name = node.name](const absl::Status& raised) {
        if (raised.ok()) return;
        answers->Update([&](absl::Status& all) {
          all.Update(absl::UnavailableError(
              absl::StrCat("node ", name, " did not raise its directory format (", raised.message(),
                           "); other nodes may have, so do not roll back: run `troupe upgrade finalize` again")));
        });
      };
      const absl::StatusOr<Address<Placement>> placement = cluster_.Lookup<Placement>(PlacementName(node.name));
      if (placement.ok()) {
        placement->Ask(RaiseFormat{node.id, kNewestClusterVersion}, Left(deadline) / 2).Then(std::move(record));
      } else {
        record(placement.status());
      }
    }
  };
  observer_.AskProfiles(UpgradeParticipants(map, cluster_.Members()), StepTimeout(deadline), std::move(raise));
}

// Once the caller has the answer, every node should accept the new commands.
void PlacementService::AnnounceVersion(ClusterMap map, Instant deadline, Done<cluster::v1::Upgrade> done) {
  std::vector<std::string> nodes;
  for (const ProfiledNode& node : UpgradeParticipants(map, cluster_.Members())) nodes.push_back(node.name);
  const auto shared = std::make_shared<const ClusterMap>(std::move(map));
  Distribute(*shared, nodes, deadline, [this, shared, deadline, done = std::move(done)](const absl::Status&) mutable {
    DescribeUpgrade(*shared, deadline, std::move(done));
  });
}

Duration PlacementService::StepTimeout(Instant deadline) const {
  return std::clamp(Left(deadline) / 2, absl::ZeroDuration(), kMaxStepTimeout);
}

}  // namespace troupe
