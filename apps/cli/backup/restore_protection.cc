#include "apps/cli/backup/restore_protection.h"

#include <algorithm>
#include <cstdint>

#include "apps/cli/backup/backup_system_rows.h"
#include "clients/cpp/auth_api.h"

namespace troupe {
namespace {

absl::StatusOr<bool> ClusterRequiresEtcdLogin(BackupApi& api, Patience& patience) {
  bool required = false;
  const auto visit = [&](uint32_t shard, const BackupApi::HeldShard& held) {
    const absl::StatusOr<ShardUsers> users = ReadUserRows(api, shard, held, patience);
    required = required || (users.ok() && RequiresEtcdLogin(users->rows));
    return users.status();
  };
  absl::Status read = patience.TryWithViews([&] { return HoldEachShard(api, patience, visit); });
  if (!read.ok()) return read;
  return required;
}

// Whether the restore writes keyspaces that needed a login, but not the users, whose rows would demand that login here.
absl::StatusOr<bool> DropsEtcdLogin(const Invocation& flags, const BackupReader& backup) {
  if (!flags.Has("--keyspace") && !flags.Has("--skip-users")) return false;
  if (flags.Has("--skip-keyspaces") || backup.manifest().keyspaces().count() == 0) return false;
  const absl::StatusOr<BackupReader::SystemRows> users = backup.ReadUsers();
  if (!users.ok()) return users.status();
  return RequiresEtcdLogin(*users);
}

}  // namespace

absl::StatusOr<bool> RequiresTls(CommandCall call, Patience& patience) {
  const auto identity = patience.Repeat([&](absl::Duration left) { return call.auth->WhoAmI(left); });
  if (!identity.ok()) return identity.status();
  return identity->tls_mode() == "required";
}

bool RequiresEtcdLogin(const BackupReader::SystemRows& users) {
  return std::ranges::count(users, kEtcdLoginRequiredKey, &BackupApi::SystemRow::key) > 0;
}

absl::Status CheckProtection(CommandCall call, const BackupReader& backup, Patience& patience) {
  if (call.invocation.Has("--allow-unprotected")) return absl::OkStatus();
  const absl::StatusOr<bool> drops_login = DropsEtcdLogin(call.invocation, backup);
  if (!drops_login.ok()) return drops_login.status();
  const bool needed_tls = backup.manifest().tls_required();
  if (!needed_tls && !*drops_login) return absl::OkStatus();
  const absl::StatusOr<bool> tls = RequiresTls(call, patience);
  if (!tls.ok() || *tls) return tls.status();
  // etcd's authentication protects keyspaces, but nothing else.
  if (needed_tls && !call.invocation.Has("--keyspace")) {
    return absl::AlreadyExistsError(
        "the cluster that was backed up required TLS, but this one does not, so anybody could read and write its data; "
        "nothing was restored; make the nodes require TLS, or add --allow-unprotected");
  }
  const absl::StatusOr<bool> login = ClusterRequiresEtcdLogin(call.api.backup(), patience);
  if (!login.ok() || *login) return login.status();
  return absl::AlreadyExistsError(
      "the backup's keyspaces needed a login, but this cluster needs none, so anybody could read and write their keys; "
      "nothing was restored; first run `etcdctl auth enable` or make the nodes require TLS, or add "
      "--allow-unprotected");
}

}  // namespace troupe
