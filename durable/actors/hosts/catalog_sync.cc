#include "durable/actors/hosts/catalog_sync.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "durable/actors/actor_reader.h"
#include "durable/actors/hosts/actor_instance.h"
#include "durable/actors/hosts/host_directory.h"
#include "durable/actors/hosts/virtual_endpoint.h"
#include "durable/actors/hosts/worker_registry.h"
#include "durable/actors/hosts/worker_turns.h"
#include "durable/actors/owner/call_checks.h"
#include "durable/actors/reserved_types.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/leases/shard_scan.h"
#include "kvstore/service/router.h"

namespace troupe::durable {
namespace {

// A row's key is this and the type's name.
constexpr char kCatalogPrefix[] = "{types}";
constexpr Duration kCatalogLoadRetryPause = absl::Milliseconds(250);
constexpr Duration kCatalogCheckInterval = absl::Seconds(2);
// A node that misses the report reads the rows when it meets the unknown type.
constexpr Duration kCatalogReportTimeout = absl::Milliseconds(500);

Future<std::vector<WriteOutcome>> WriteDeclaration(Router& router, const std::string& type,
                                                   std::optional<std::string> value, bool only_if_absent,
                                                   Duration timeout) {
  return router.Write(OneWrite({.key = kCatalogPrefix + type,
                                .value = std::move(value),
                                .condition = only_if_absent ? Condition::IfAbsent() : Condition(),
                                .kind = SystemKind::kActorType}),
                      timeout);
}

Task<> ReportCatalogChange(Cluster& cluster) {
  std::vector<Future<pb::CatalogChanged>> reloads;
  for (const swim::Member& member : cluster.Members()) {
    const auto endpoint = cluster.Lookup<VirtualEndpoint>(EndpointName(member.node.name));
    if (endpoint.ok()) reloads.push_back(endpoint->Ask(pb::CatalogChanged(), kCatalogReportTimeout));
  }
  for (Future<pb::CatalogChanged>& reload : reloads) (co_await std::move(reload)).IgnoreError();
}

}  // namespace

pb::TypeDeclaration DeclarationOf(const WorkerType& type) {
  pb::TypeDeclaration declaration;
  *declaration.mutable_messages() = DescribePublicMethods(type);
  declaration.set_in_workers(true);
  declaration.set_inbox_capacity(type.inbox_capacity());
  declaration.set_workflow_keep_ms(type.workflow_keep_ms());
  return declaration;
}

Task<bool> ForgetDeclaration(Cluster& cluster, Router& router, std::string type, Instant deadline) {
  Future<std::vector<WriteOutcome>> write =
      WriteDeclaration(router, type, std::nullopt, /*only_if_absent=*/false, deadline - router.executor().Now());
  const absl::StatusOr<std::vector<WriteOutcome>> deleted = co_await std::move(write);
  if (!deleted.ok()) co_return deleted.status();
  co_await ReportCatalogChange(cluster);
  co_return deleted->front().before.has_value();
}

Task<> CatalogLoader::Handle(FirstCatalogLoad, Context& context) {
  if (router_.routes().knows_shards() && !hosts_.catalog().loaded()) (co_await Load()).IgnoreError();
  if (hosts_.catalog().loaded()) co_return;
  context.After(kCatalogLoadRetryPause, FirstCatalogLoad{});
}

Task<> CatalogLoader::Handle(LoadCatalog load, Reply<void> loaded, Context&) {
  if (load.request > answered_ && router_.routes().knows_shards()) {
    answered_ = hosts_.catalog().reloads_requested();
    outcome_ = co_await Load();
  }
  loaded(outcome_);
}

Task<absl::Status> CatalogLoader::Load() {
  TypeCatalog& catalog = hosts_.catalog();
  const Instant deadline = router_.executor().Now() + kDefaultTimeout;
  const ScanShard scan{.request = {.prefix = kCatalogPrefix,
                                   .max_entries = kMaxPageEntries,
                                   .max_bytes = kMaxPageBytes,
                                   .keys_only = true,
                                   .kind = SystemKind::kActorType}};
  const absl::StatusOr<ScanResult> rows = co_await ScanWithRetry(router_, kShardOfTag, scan, deadline);
  if (!rows.ok()) co_return rows.status();
  std::map<std::string, uint64_t> versions;
  for (const KeyRecord& row : rows->entries) versions[row.key.substr(scan.request.prefix.size())] = row.record.version;
  if (versions == versions_ && catalog.loaded()) co_return absl::OkStatus();

  TypeCatalog::Declarations stored = catalog.Stored();
  std::erase_if(stored, [&](const auto& type) { return !versions.contains(type.first); });
  std::vector<std::pair<std::string, Future<KeyReading>>> reads;
  for (const auto& [type, version] : versions) {
    if (const auto cached = versions_.find(type); cached != versions_.end() && cached->second == version) continue;
    reads.emplace_back(type, router_.Read({.key = kCatalogPrefix + type, .kind = SystemKind::kActorType},
                                          deadline - router_.executor().Now()));
  }
  for (auto& read : reads) {
    const absl::StatusOr<KeyReading> row = co_await std::move(read.second);
    if (!row.ok()) co_return row.status();
    // A row that cannot be parsed still says that the type exists.
    pb::TypeDeclaration& declaration = stored[read.first];
    if (!row->record.has_value() || !declaration.ParseFromString(row->record->value)) declaration.Clear();
  }
  catalog.SetStored(std::move(stored));
  versions_ = std::move(versions);
  // A worker may have connected while its type was being forgotten, or while another node stored an older declaration.
  for (const auto& [name, type] : hosts_.workers().Types()) {
    const bool lacks_mark = type.workflow_keep_ms() != 0 && catalog.WorkflowKeepOf(name) == 0;
    if (type.durable() && (!catalog.Contains(name) || lacks_mark)) catalog.Declare(name, DeclarationOf(type));
  }
  co_return absl::OkStatus();
}

void CatalogSaver::Started(Context& context) {
  for (const std::string& type : hosts_.LocalTypes()) {
    if (hosts_.FindLocal(type)->durable && !IsReservedActorType(type)) built_in_[type] = false;
  }
  if (!built_in_.empty()) context.After(kCatalogCheckInterval, CheckBuiltInTypes{});
}

void CatalogSaver::Handle(CheckBuiltInTypes, Context& context) {
  for (auto next = built_in_.begin(); next != built_in_.end();) {
    auto& [type, was_missing] = *next;
    const bool missing = IsMissingOnSomeNode(type);
    if (!(std::exchange(was_missing, missing) && missing) && !hosts_.catalog().Contains(type)) {
      ++next;
      continue;
    }
    pb::TypeDeclaration declaration;
    *declaration.mutable_messages() = DescribePublicMessages(*hosts_.FindLocal(type));
    declaration.set_inbox_capacity(hosts_.FindLocal(type)->inbox_capacity);
    hosts_.catalog().Declare(type, std::move(declaration));
    next = built_in_.erase(next);
  }
  if (!built_in_.empty()) context.After(kCatalogCheckInterval, CheckBuiltInTypes{});
}

bool CatalogSaver::IsMissingOnSomeNode(const std::string& type) const {
  const std::vector<std::string> hosts = hosts_.NodesOf(type);
  return std::ranges::any_of(cluster_.Members(), [&](const swim::Member& member) {
    return member.state == swim::State::kAlive && std::ranges::count(hosts, member.node.name) == 0 &&
           cluster_.Lookup<VirtualEndpoint>(EndpointName(member.node.name)).ok();
  });
}

Task<> CatalogSaver::Handle(SaveCatalog, Reply<void> saved, Context& context) {
  TypeCatalog& catalog = hosts_.catalog();
  absl::Status status = CheckShardsKnown(router_);
  if (status.ok() && retrying_) status = absl::UnavailableError("the last attempt to store actor types has failed");
  if (status.ok()) {
    const TypeCatalog::Names noted = catalog.TakeNoted();
    status = co_await Save(catalog.Unsaved(), noted);
    for (const std::string& type : noted) {
      if (!status.ok()) catalog.NoteStored(type);
    }
  }
  if (status.ok()) {
    for (const auto& claim : std::exchange(claims_, {})) claim.second.Stop();
  } else {
    ClaimUnsaved(context);
    if (!std::exchange(retrying_, true)) context.After(kCatalogCheckInterval, RetryCatalogSave{});
  }
  saved(status);
}

void CatalogSaver::Handle(RetryCatalogSave, Context& context) {
  retrying_ = false;
  context.self().Tell(SaveCatalog{});
}

Task<absl::Status> CatalogSaver::Save(TypeCatalog::Declarations unsaved, TypeCatalog::Names noted) {
  if (unsaved.empty() && noted.empty()) co_return absl::OkStatus();
  TypeCatalog& catalog = hosts_.catalog();
  absl::Status reloaded = co_await catalog.Reload(kDefaultTimeout);
  if (!reloaded.ok()) co_return reloaded;
  const TypeCatalog::Declarations stored = catalog.Stored();
  size_t rows = stored.size();
  std::vector<Future<std::vector<WriteOutcome>>> writes;
  for (const auto& [type, declaration] : unsaved) {
    const auto before = stored.find(type);
    if (before == stored.end() && ++rows > kMaxDurableTypes) continue;
    if (before != stored.end() && !MayReplace(declaration, before->second)) continue;
    std::string value = declaration.SerializeAsString();
    if (before != stored.end() && before->second.SerializeAsString() == value) continue;
    writes.push_back(WriteDeclaration(router_, type, std::move(value), /*only_if_absent=*/false, kDefaultTimeout));
  }
  for (const std::string& type : noted) {
    if (catalog.Contains(type) || rows >= kMaxDurableTypes) continue;
    // The heads of a forgotten type's deleted actors may still be there.
    const absl::StatusOr<std::string> actor =
        co_await FindStoredActor(router_, type, router_.executor().Now() + kDefaultTimeout);
    if (!actor.ok()) co_return actor.status();
    if (actor->empty()) continue;
    ++rows;
    writes.push_back(WriteDeclaration(router_, type, "", /*only_if_absent=*/true, kDefaultTimeout));
  }
  for (Future<std::vector<WriteOutcome>>& write : writes) {
    const absl::StatusOr<std::vector<WriteOutcome>> written = co_await std::move(write);
    if (!written.ok()) co_return written.status();
  }
  // After a failure, the rows may have been written without a report.
  if (!writes.empty() || !claims_.empty()) {
    co_await ReportCatalogChange(cluster_);
    reloaded = co_await catalog.Reload(kDefaultTimeout);
    if (!reloaded.ok()) co_return reloaded;
  }
  for (const auto& [type, declaration] : unsaved) catalog.OnSaved(type, declaration);
  co_return absl::OkStatus();
}

void CatalogSaver::ClaimUnsaved(Context& context) {
  for (const auto& [type, declaration] : hosts_.catalog().Unsaved()) {
    if (!declaration.in_workers() || claims_.contains(type)) continue;
    const Address<TypeClaim> claim = context.Spawn<TypeClaim>(SpawnOptions{});
    if (hosts_.DeclareDurable(type, claim).ok()) {
      claims_[type] = claim;
    } else {
      claim.Stop();
    }
  }
}

}  // namespace troupe::durable
