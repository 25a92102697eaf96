#include "apps/cli/backup/etcd_user_import.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "clients/cpp/auth_api.h"
#include "support/text.h"

namespace troupe {
namespace {

void NoteLeftOut(Printer& print, const etcd::SnapshotSummary::Names& names, const char* one, const char* many) {
  if (names.count == 0) return;
  const auto quote = [](std::string* out, const std::string& name) { *out += Quoted(name, kMaxShownValueBytes); };
  print.Note(absl::StrCat("note: leaving out ", Counted(names.count, one, many), " of etcd: ",
                          absl::StrJoin(names.first, ", ", quote), names.count > names.first.size() ? ", ..." : ""));
}

auth::v1::ImportEtcdUsersRequest RequestForUsers(const etcd::SnapshotSummary& snapshot) {
  auth::v1::ImportEtcdUsersRequest request;
  request.set_authentication_enabled(snapshot.auth_enabled);
  for (const internal::v1::EtcdStoredUser& stored : snapshot.stored_users) {
    auth::v1::ImportEtcdUsersRequest::EtcdUser& user = *request.add_users();
    user.set_name(stored.name());
    user.set_password_hash(stored.password_hash());
    user.set_no_password(stored.options().no_password());
    *user.mutable_roles() = stored.roles();
  }
  for (const internal::v1::EtcdStoredRole& stored : snapshot.stored_roles) {
    auth::v1::ImportEtcdUsersRequest::EtcdRole& role = *request.add_roles();
    role.set_name(stored.name());
    for (const etcdserverpb::Permission& granted : stored.permissions()) {
      auth::v1::EtcdPermission& permission = *role.add_permissions();
      permission.set_key(granted.key());
      permission.set_range_end(granted.range_end());
      const bool both = granted.permtype() == etcdserverpb::Permission::READWRITE;
      permission.set_read(both || granted.permtype() == etcdserverpb::Permission::READ);
      permission.set_write(both || granted.permtype() == etcdserverpb::Permission::WRITE);
    }
  }
  return request;
}

void NoteImportedUsers(Printer& print, const auth::v1::ImportEtcdUsersResponse& imported) {
  for (const std::string& skipped : imported.skipped()) print.Note(Harmless(skipped));
  print.Note(absl::StrCat("note: imported ", Counted(imported.users(), "user", "users"), " and ",
                          Counted(imported.roles(), "role", "roles"), " of etcd"));
  for (const std::string& user : imported.replaced_users()) {
    print.Note(Harmless(absl::StrCat("note: replaced the password and the roles of the existing user ", user)));
  }
  if (imported.enables_authentication()) print.Note("note: authentication is now enabled on etcd's port");
}

}  // namespace

absl::Status LeaveOutEtcdUsers(CommandCall call, const etcd::SnapshotSummary& snapshot) {
  NoteLeftOut(call.print, snapshot.users, "user", "users");
  NoteLeftOut(call.print, snapshot.roles, "role", "roles");
  if (!snapshot.auth_enabled || call.invocation.Has("--allow-unprotected")) return absl::OkStatus();
  const auto identity = call.auth->WhoAmI(call.invocation.settings.timeout);
  if (!identity.ok() || identity->tls_mode() == "required") return identity.status();
  return absl::FailedPreconditionError(
      "etcd required authentication, but this cluster does not, so anybody could read and write these keys; nothing "
      "was imported; make the nodes require TLS, or add --allow-unprotected");
}

absl::Status ImportEtcdUsers(CommandCall call, const etcd::SnapshotSummary& snapshot, KeyspaceImport& keyspace) {
  const bool has_any = snapshot.users.count + snapshot.roles.count > 0;
  if (!has_any || call.invocation.Has("--skip-users")) return LeaveOutEtcdUsers(call, snapshot);
  Patience& patience = keyspace.patience();
  if (!snapshot.has_all_users_and_roles()) {
    return absl::OutOfRangeError(
        "the snapshot has more users and roles than a cluster takes; nothing was imported; remove some, or add "
        "--skip-users");
  }

  auth::v1::ImportEtcdUsersRequest request = RequestForUsers(snapshot);
  request.set_keyspace(keyspace.name());
  request.set_allow_unprotected(call.invocation.Has("--allow-unprotected"));
  const auto send = [&](absl::Duration left) { return call.auth->ImportEtcdUsers(request, left); };
  request.set_validate_only(true);
  if (const auto accepted = patience.Repeat(send); !accepted.ok()) return accepted.status();
  // This fails if the keyspace is in use, whose users must then stay as they are.
  if (absl::Status created = keyspace.CreateOnce(); !created.ok()) return created;
  request.set_validate_only(false);
  const auto imported = patience.Repeat(send);
  if (imported.ok()) NoteImportedUsers(call.print, *imported);
  return imported.status();
}

}  // namespace troupe
