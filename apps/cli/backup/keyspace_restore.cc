#include "apps/cli/backup/keyspace_restore.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "apps/cli/backup/backup_actors.h"
#include "apps/cli/backup/backup_system_rows.h"
#include "apps/cli/commands/keys/run_keyspace.h"
#include "clients/cpp/internal/calls/keyspace_calls.h"
#include "kvstore/etcd/model/limits.h"
#include "kvstore/keyspace/content_hash.h"
#include "kvstore/keyspace/revision_floor.h"
#include "kvstore/keyspace/slots.h"
#include "support/text.h"
#include "troupe/internal/v1/etcd_rows.pb.h"

namespace troupe {
namespace {

// Every commit rewrites the head, so it identifies the keyspace's contents. Clusters store the result, so it must be
// the same in every release.
uint64_t CreationIdOf(const BackupApi::SystemRow& head) {
  return ChecksumOf(absl::StrCat(head.version, " ", head.value)) | 1;
}

// A stored keyspace that release 0.5 has restored is beyond 14 digits already, because its floor was the Unix time in
// microseconds, and so keeps that.
int64_t KeyspaceRevisionFloor(int64_t known_revision, absl::Time backup_time) {
  constexpr int64_t kFifteenDigits = 100'000'000'000'000;
  const absl::Time now = absl::Now();
  const uint64_t floor = RevisionFloor(static_cast<uint64_t>(known_revision), backup_time, now, kKeyspaceRevisionStep);
  const auto loadable = static_cast<int64_t>(std::min<uint64_t>(floor, etcd::kMaxLoadedRevision));
  return known_revision < kFifteenDigits ? loadable : std::max(loadable, absl::ToUnixMicros(now));
}

int64_t RevisionOfHead(const BackupApi::SystemRow& row) {
  internal::v1::EtcdHead head;
  return head.ParseFromString(row.value) ? head.revision() : 0;
}

}  // namespace

absl::Status KeyspaceRestore::VerifyFiles() {
  if (call_.invocation.Has("--skip-keyspaces")) return absl::OkStatus();
  const std::vector<std::string> chosen = call_.invocation.ValuesOf("--keyspace");
  for (const BackupFile& file : backup_.manifest().keyspaces().files()) {
    if (call_.print.interrupted()) return absl::CancelledError("interrupted");
    const auto rows = backup_.ReadSystemRows(file);
    if (!rows.ok()) return rows.status();
    for (const BackupApi::SystemRow& row : *rows) {
      const std::string_view name = TagOf(row.key);
      if (!chosen.empty() && std::ranges::count(chosen, name) == 0) continue;
      selected_bytes_ += row.key.size() + row.value.size();
      if (IsKeyspaceHead(SystemKind::kEtcd, row.key)) heads_.emplace(name, row);
    }
  }
  for (const std::string& name : chosen) {
    if (!heads_.contains(name)) return absl::NotFoundError("the backup has no keyspace " + name);
  }
  return absl::OkStatus();
}

absl::Status KeyspaceRestore::CheckCluster(bool again) {
  if (heads_.empty()) return absl::OkStatus();
  const bool may_skip = !call_.invocation.Has("--keyspace");
  if (call_.invocation.NumberOf("--above-revision", 0) > uint64_t{etcd::kMaxLoadedRevision})
    return absl::AlreadyExistsError("--above-revision is at most 2^62 for keyspaces; nothing was restored");
  if (call_.invocation.Has("--replace")) return absl::OkStatus();
  const auto existing = patience_.Repeat([&](absl::Duration timeout) { return call_.keyspaces->List("", timeout); });
  if (!existing.ok()) return existing.status();
  for (const keyspace::v1::Keyspace& info : *existing) {
    const auto head = heads_.find(info.name());
    if (head == heads_.end()) continue;
    if (info.creation_id() != CreationIdOf(head->second) || info.state() == keyspace::v1::Keyspace::DELETING) {
      return absl::AlreadyExistsError(absl::StrCat(
          "the cluster has its own keyspace ", info.name(), "; nothing was restored; restore into a new cluster, ",
          may_skip ? "keep the keyspace with --skip-keyspaces, " : "", "or discard its keys with --replace"));
    }
    if (!again) {
      return absl::AlreadyExistsError(absl::StrCat(
          "the cluster has keyspace ", info.name(),
          " from this backup already; to resume an interrupted restore, add --again; to roll it back, add --replace"));
    }
    if (info.state() == keyspace::v1::Keyspace::OPEN) kept_ += heads_.erase(info.name());
  }
  return absl::OkStatus();
}

absl::Status KeyspaceRestore::CreateClosed() {
  for (const auto& [name, head] : heads_) {
    keyspace::v1::CreateKeyspaceRequest request;
    request.set_name(name);
    request.set_creation_id(CreationIdOf(head));
    request.set_loading(true);
    if (call_.invocation.Has("--replace")) request.set_replacement_id(NewCreationId());
    const auto made = patience_.Repeat([&](absl::Duration left) { return call_.keyspaces->Create(request, left); });
    if (!made.ok()) return made.status();
    cluster_revisions_[name] = made->revision();
  }
  return absl::OkStatus();
}

absl::Status KeyspaceRestore::WriteAndOpen() {
  if (heads_.empty()) return absl::OkStatus();
  for (const auto& head : heads_) {
    absl::Status emptied = patience_.Try([&] { return AwaitKeyspaceRemoval(call_, head.first); });
    if (!emptied.ok()) return emptied;
  }
  progress_.Count("row of keyspaces", "rows of keyspaces");
  for (const BackupFile& file : backup_.manifest().keyspaces().files()) {
    auto rows = backup_.ReadSystemRows(file);
    if (!rows.ok()) return rows.status();
    if (absl::Status written = WriteFile(*std::move(rows)); !written.ok()) return written;
  }
  const auto above = static_cast<int64_t>(call_.invocation.NumberOf("--above-revision", 0));
  for (const auto& [name, head] : heads_) {
    keyspace::v1::OpenKeyspaceRequest request;
    request.set_name(name);
    request.set_creation_id(CreationIdOf(head));
    request.set_head(head.value);
    const int64_t known = std::max({above, RevisionOfHead(head), cluster_revisions_.at(name)});
    request.set_revision(KeyspaceRevisionFloor(known, TimeOfBackup(backup_.manifest())));
    const auto opened = patience_.Repeat([&](absl::Duration left) { return call_.keyspaces->Open(request, left); });
    if (!opened.ok()) return opened.status();
  }
  return absl::OkStatus();
}

absl::Status KeyspaceRestore::WriteFile(BackupReader::SystemRows rows) {
  std::map<std::string, BackupReader::SystemRows> by_name;
  for (BackupApi::SystemRow& row : rows) {
    const auto head = heads_.find(TagOf(row.key));
    if (head != heads_.end() && !IsKeyspaceHead(SystemKind::kEtcd, row.key))
      by_name[head->first].push_back(std::move(row));
  }
  for (const auto& [name, own] : by_name) {
    for (const std::span<const BackupApi::SystemRow> batch : SplitIntoBatches(own)) {
      if (absl::Status written = WriteBatch(name, batch); !written.ok()) return written;
      progress_.Add(batch.size());
    }
  }
  return absl::OkStatus();
}

absl::Status KeyspaceRestore::WriteBatch(const std::string& name, std::span<const BackupApi::SystemRow> rows) {
  keyspace::v1::LoadKeyspaceRequest request;
  request.set_name(name);
  request.set_creation_id(CreationIdOf(heads_.at(name)));
  for (const BackupApi::SystemRow& row : rows) {
    keyspace::v1::LoadKeyspaceRequest::Row& out = *request.add_rows();
    out.set_key(row.key);
    out.set_value(row.value);
  }
  return patience_.Repeat([&](absl::Duration left) { return call_.keyspaces->Load(request, left); }).status();
}

}  // namespace troupe
