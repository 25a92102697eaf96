#include "apps/cli/backup/keyspace_import.h"

#include "absl/strings/str_cat.h"
#include "apps/cli/commands/keys/run_keyspace.h"
#include "clients/cpp/internal/calls/keyspace_calls.h"
#include "kvstore/keyspace/limits.h"

namespace troupe {

absl::Status KeyspaceImport::WriteLeases(const etcd::LeaseTtls& leases) {
  absl::Status status;
  for (auto next = leases.begin(); status.ok() && next != leases.end();) {
    keyspace::v1::LoadKeyspaceRequest request;
    for (; next != leases.end() && std::cmp_less(request.leases_size(), kMaxBatchKeys); ++next) {
      keyspace::v1::LoadKeyspaceRequest::Lease& lease = *request.add_leases();
      lease.set_id(static_cast<int64_t>(next->first));
      lease.set_ttl_seconds(next->second);
    }
    status = Load(std::move(request));
  }
  return status;
}

absl::Status KeyspaceImport::Write(const std::vector<ImportRecord>& keys) {
  keyspace::v1::LoadKeyspaceRequest request;
  for (const ImportRecord& record : keys) {
    keyspace::v1::LoadKeyspaceRequest::Key& key = *request.add_keys();
    key.set_key(record.key);
    key.set_value(record.value);
    key.set_create_revision(record.create_revision);
    key.set_mod_revision(record.mod_revision);
    key.set_version(record.version);
    key.set_lease(record.lease);
  }
  return Load(std::move(request));
}

absl::Status KeyspaceImport::Load(keyspace::v1::LoadKeyspaceRequest request) {
  if (absl::Status made = CreateOnce(); !made.ok()) return made;
  request.set_name(name_);
  request.set_creation_id(creation_id_);
  return patience_.Repeat([&](absl::Duration left) { return call_.keyspaces->Load(request, left); }).status();
}

absl::Status KeyspaceImport::Open(int64_t etcd_revision) {
  if (absl::Status made = CreateOnce(); !made.ok()) return made;
  keyspace::v1::OpenKeyspaceRequest request;
  request.set_name(name_);
  request.set_creation_id(creation_id_);
  request.set_revision(etcd_revision);
  return patience_.Repeat([&](absl::Duration left) { return call_.keyspaces->Open(request, left); }).status();
}

absl::Status KeyspaceImport::CreateOnce() {
  if (created()) return absl::OkStatus();
  if (absl::Status removed = patience_.Try([this] { return RemoveUnfinished(); }); !removed.ok()) return removed;
  keyspace::v1::CreateKeyspaceRequest request;
  request.set_name(name_);
  request.set_creation_id(NewCreationId());
  request.set_loading(true);
  const auto made = patience_.Repeat([&](absl::Duration left) { return call_.keyspaces->Create(request, left); });
  if (made.ok()) creation_id_ = request.creation_id();
  return made.status();
}

absl::Status KeyspaceImport::RemoveUnfinished() {
  const auto found = call_.keyspaces->List(name_, patience_.left());
  if (!found.ok() || found->empty()) return found.status();
  if (found->front().state() == keyspace::v1::Keyspace::OPEN) {
    return absl::AlreadyExistsError(absl::StrCat("keyspace ", name_,
                                                 " exists, and an import creates its own; choose another name, ",
                                                 "or discard its keys with `troupe keyspace delete ", name_, "`"));
  }
  if (found->front().state() == keyspace::v1::Keyspace::LOADING) {
    call_.print.Note("note: discarding the unfinished import or restore of keyspace " + name_);
    keyspace::v1::DeleteKeyspaceRequest request;
    request.set_name(name_);
    request.set_if_loading_id(found->front().creation_id());
    if (const auto closed = call_.keyspaces->Delete(request, patience_.left()); !closed.ok()) return closed.status();
  }
  return AwaitKeyspaceRemoval(call_, name_);
}

}  // namespace troupe
