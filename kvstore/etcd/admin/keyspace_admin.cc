#include "kvstore/etcd/admin/keyspace_admin.h"

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/etcd/model/limits.h"
#include "kvstore/etcd/model/validation.h"
#include "kvstore/etcd/owner/keyspace_client.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/service/replan.h"
#include "kvstore/service/router.h"
#include "kvstore/store/fan_in.h"

namespace troupe::etcd {
namespace {

using keyspace::v1::Keyspace;
using keyspace::v1::ListKeyspacesResponse;
using keyspace::v1::LoadKeyspaceRequest;

// Keeps a response within a client's 8 MiB.
constexpr size_t kMaxListedKeyspaces = 50'000;

Keyspace DescribeKeyspace(const std::string& name, ShardId shard, const EtcdHead& head) {
  Keyspace info;
  info.set_name(name);
  if (head.closed() != EtcdHead::OPEN)
    info.set_state(head.closed() == EtcdHead::DELETING ? Keyspace::DELETING : Keyspace::LOADING);
  info.set_shard(shard);
  info.set_revision(head.revision());
  info.set_compacted_revision(head.compacted());
  info.set_bytes(head.bytes());
  info.set_leases(head.leases());
  info.mutable_settings()->set_quota_bytes(head.quota_bytes());
  info.mutable_settings()->set_history_ms(head.history_ms());
  info.set_creation_id(head.creation_id());
  info.set_replacing(head.replacing());
  return info;
}

EtcdAdminChange AdminChange(EtcdAdminChange::Action action, uint64_t creation_id) {
  EtcdAdminChange change;
  change.set_action(action);
  change.set_creation_id(creation_id);
  return change;
}

void SendChange(Router& router, const std::string& name, EtcdAdminChange change, Duration timeout,
                Done<Keyspace> done) {
  if (absl::Status valid = CheckKeyspaceName(name); !valid.ok()) return done(valid);
  EtcdWrite write;
  *write.mutable_admin() = std::move(change);
  const KeyspaceClient client(router);
  client.Write(name, std::move(write), timeout)
      .Then([client, name, done = std::move(done)](const absl::StatusOr<EtcdWriteResult>& result) mutable {
        if (result.ok()) return done(DescribeKeyspace(name, client.ShardOf(name), result->head()));
        if (!absl::IsNotFound(result.status())) return done(result.status());
        done(absl::NotFoundError(absl::StrCat("there is no keyspace ", name, "; see `troupe keyspace list`")));
      });
}

absl::Status AddSettings(const keyspace::v1::KeyspaceSettings& settings, EtcdAdminChange& change) {
  if (settings.has_quota_bytes() && static_cast<int64_t>(settings.quota_bytes()) <= 0) {
    return absl::InvalidArgumentError("the quota must be above 0 and below 2^63 bytes");
  }
  if (settings.history_ms() != 0 && (settings.history_ms() < 1000 || settings.history_ms() > kMaxTtlMs)) {
    return absl::InvalidArgumentError("the history must last from 1 s to 100 years, or be 0 for no compaction");
  }
  if (settings.has_quota_bytes()) change.set_quota_bytes(settings.quota_bytes());
  if (settings.has_history_ms()) change.set_history_ms(settings.history_ms());
  return absl::OkStatus();
}

absl::Status CheckImportedKey(const LoadKeyspaceRequest::Key& key) {
  const size_t size = key.key().size();
  if (size == 0 || size > kMaxEtcdKeyBytes || size + key.value().size() > kMaxEtcdRequestBytes) {
    return absl::InvalidArgumentError("a keyspace takes keys of 1 to 4,000 bytes, and 1.5 MiB with the value");
  }
  if (key.version() >= 1 && key.version() <= kMaxLoadedRevision && key.create_revision() >= 1 &&
      key.create_revision() <= key.mod_revision() && key.mod_revision() <= kMaxLoadedRevision) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      absl::StrCat("the key ", KeyForPeople(key.key()),
                   " lacks a valid create_revision, mod_revision or version; keep these as etcd gives them"));
}

absl::Status CheckLoad(const LoadKeyspaceRequest& request) {
  size_t bytes = 0;
  for (const LoadKeyspaceRequest::Row& row : request.rows()) {
    if (KeyspaceOfRow(row.key()) != request.name() || row.key().starts_with(RowKeys::kHead) ||
        row.key().size() > kMaxKeyBytes || row.value().size() > kMaxRowValueBytes) {
      return absl::InvalidArgumentError(KeyForPeople(row.key()) + " is not a data row of this keyspace");
    }
    bytes += row.key().size() + row.value().size();
  }
  for (const LoadKeyspaceRequest::Key& key : request.keys()) {
    if (absl::Status valid = CheckImportedKey(key); !valid.ok()) return valid;
    bytes += (key.lease() != 0 ? 3 : 2) * key.key().size() + key.value().size();
  }
  const int items = request.rows_size() + request.keys_size() + request.leases_size();
  if (std::cmp_less_equal(items, kMaxBatchKeys) && bytes <= kMaxPageBytes) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      absl::StrCat("one request loads at most ", kMaxBatchKeys, " items, with ", kMaxPageBytes, " bytes"));
}

struct ListedKeyspaces {
  absl::Status status;
  std::map<std::string, Keyspace> by_name;

  absl::Status Add(ShardId shard, const ScanResult& page) {
    for (const KeyRecord& row : page.entries) {
      const std::string name(KeyspaceOfRow(row.key));
      EtcdHead head;
      if (!head.ParseFromString(row.record.value)) return absl::DataLossError("keyspace " + name + " is damaged");
      if (head.closed() == EtcdHead::DELETED) continue;
      if (by_name.size() == kMaxListedKeyspaces) return absl::OutOfRangeError("there are too many keyspaces to list");
      by_name[name] = DescribeKeyspace(name, shard, head);
    }
    return absl::OkStatus();
  }
};

void ScanHeads(Router& router, ScanRequest scan, Instant deadline, const std::shared_ptr<FanIn<ListedKeyspaces>>& all) {
  Future<ScanResult> next = router.Scan(scan.shard, {.request = scan}, deadline - router.executor().Now());
  std::move(next).Then(
      [&router, scan = std::move(scan), deadline, all](const absl::StatusOr<ScanResult>& page) mutable {
        all->Update([&](ListedKeyspaces& listed) {
          listed.status.Update(page.ok() ? listed.Add(scan.shard, *page) : page.status());
        });
        if (!page.ok() || !page->more || page->entries.empty()) return;
        scan.after = page->entries.back().key;
        ScanHeads(router, std::move(scan), deadline, all);
      });
}

// An empty name stands for all.
Future<ListKeyspacesResponse> ListKeyspacesIn(Router& router, const ShardMap& map, const std::string& name,
                                              Instant deadline) {
  auto [result, reply] = MakeFuture<ListKeyspacesResponse>();
  auto finish = [reply = std::move(reply)](ListedKeyspaces listed) mutable {
    if (!listed.status.ok()) return reply(listed.status);
    ListKeyspacesResponse response;
    for (auto& entry : listed.by_name) *response.add_keyspaces() = std::move(entry.second);
    reply(std::move(response));
  };
  const auto all = std::make_shared<FanIn<ListedKeyspaces>>(ListedKeyspaces(), std::move(finish));
  ScanRequest scan{.prefix = name.empty() ? std::string{RowKeys::kHead} : RowKeys(name).Head(),
                   .max_entries = kMaxPageEntries,
                   .max_bytes = 64 << 10,
                   .kind = SystemKind::kEtcd};
  for (const ShardId shard : map.shards()) {
    scan.shard = shard;
    if (name.empty() || shard == map.ShardOf(scan.prefix)) ScanHeads(router, scan, deadline, all);
  }
  return std::move(result);
}

}  // namespace

void KeyspaceAdmin::Create(const keyspace::v1::CreateKeyspaceRequest& request, Duration timeout,
                           Done<Keyspace> done) const {
  if (request.loading() && request.creation_id() == 0)
    return done(absl::InvalidArgumentError("loading needs a creation_id"));
  if (request.replacement_id() != 0 && !request.loading())
    return done(absl::InvalidArgumentError("a replacement_id needs loading"));
  EtcdAdminChange change = AdminChange(EtcdAdminChange::CREATE, request.creation_id());
  change.set_loading(request.loading());
  change.set_replacement_id(request.replacement_id());
  if (absl::Status valid = AddSettings(request.settings(), change); !valid.ok()) return done(valid);
  SendChange(router_, request.name(), std::move(change), timeout, std::move(done));
}

void KeyspaceAdmin::Update(const keyspace::v1::UpdateKeyspaceRequest& request, Duration timeout,
                           Done<Keyspace> done) const {
  EtcdAdminChange change = AdminChange(EtcdAdminChange::UPDATE, 0);
  if (absl::Status valid = AddSettings(request.settings(), change); !valid.ok()) return done(valid);
  SendChange(router_, request.name(), std::move(change), timeout, std::move(done));
}

void KeyspaceAdmin::Delete(const keyspace::v1::DeleteKeyspaceRequest& request, Duration timeout,
                           Done<Keyspace> done) const {
  SendChange(router_, request.name(), AdminChange(EtcdAdminChange::DELETE, request.if_loading_id()), timeout,
             std::move(done));
}

void KeyspaceAdmin::Load(const keyspace::v1::LoadKeyspaceRequest& request, Duration timeout,
                         Done<Keyspace> done) const {
  if (absl::Status valid = CheckLoad(request); !valid.ok()) return done(valid);
  EtcdAdminChange change = AdminChange(EtcdAdminChange::LOAD, request.creation_id());
  for (const LoadKeyspaceRequest::Row& row : request.rows()) {
    etcdserverpb::KeyValue& out = *change.add_rows();
    out.set_key(row.key());
    out.set_value(row.value());
  }
  for (const LoadKeyspaceRequest::Key& key : request.keys()) {
    etcdserverpb::KeyValue& out = *change.add_keys();
    out.set_key(key.key());
    out.set_value(key.value());
    out.set_create_revision(key.create_revision());
    out.set_mod_revision(key.mod_revision());
    out.set_version(key.version());
    out.set_lease(key.lease());
  }
  for (const LoadKeyspaceRequest::Lease& lease : request.leases()) {
    internal::v1::EtcdLease& out = *change.add_leases();
    out.set_id(lease.id());
    out.set_ttl_seconds(lease.ttl_seconds());
  }
  SendChange(router_, request.name(), std::move(change), timeout, std::move(done));
}

void KeyspaceAdmin::Open(const keyspace::v1::OpenKeyspaceRequest& request, Duration timeout,
                         Done<Keyspace> done) const {
  EtcdAdminChange change = AdminChange(EtcdAdminChange::OPEN, request.creation_id());
  if (!request.head().empty() &&
      (!change.mutable_head()->ParseFromString(request.head()) || change.head().closed() != EtcdHead::OPEN)) {
    return done(absl::InvalidArgumentError("head is not the head row of an open keyspace"));
  }
  for (const int64_t revision : {request.revision(), change.head().revision()}) {
    if (revision < 0 || revision > kMaxLoadedRevision)
      return done(absl::InvalidArgumentError("a revision must be from 0 to 2^62"));
  }
  change.set_above_revision(request.revision());
  SendChange(router_, request.name(), std::move(change), timeout, std::move(done));
}

void KeyspaceAdmin::List(const keyspace::v1::ListKeyspacesRequest& request, Duration timeout,
                         Done<keyspace::v1::ListKeyspacesResponse> done) const {
  const std::string& name = request.name();
  if (absl::Status valid = name.empty() ? absl::OkStatus() : CheckKeyspaceName(name); !valid.ok()) return done(valid);
  const Instant deadline = router_.executor().Now() + timeout;
  const auto pass = [&router = router_, name, deadline](const ShardMap& map, Duration) {
    return ListKeyspacesIn(router, map, name, deadline);
  };
  Replan<ListKeyspacesResponse>(router_, deadline, pass).Then(std::move(done));
}

}  // namespace troupe::etcd
