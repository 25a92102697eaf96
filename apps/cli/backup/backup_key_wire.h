// Keys as a backup's files hold them.
#ifndef TROUPE_APPS_CLI_BACKUP_BACKUP_KEY_WIRE_H_
#define TROUPE_APPS_CLI_BACKUP_BACKUP_KEY_WIRE_H_

#include <utility>
#include <vector>

#include "clients/cpp/backup_api.h"
#include "troupe/kv/v1/backup.pb.h"

namespace troupe {

inline void AddBackupKey(const BackupApi::Key& key, kv::v1::RestoreKeysRequest& to) {
  kv::v1::BackupKey& wire = *to.add_keys();
  wire.set_key(key.key);
  wire.set_value(key.value);
  wire.set_version(key.version);
  wire.set_ttl_ms(key.ttl_ms);
}

inline void MoveBackupKeys(kv::v1::RestoreKeysRequest& from, std::vector<BackupApi::Key>& to) {
  for (kv::v1::BackupKey& key : *from.mutable_keys()) {
    to.push_back({std::move(*key.mutable_key()), std::move(*key.mutable_value()), key.version(), key.ttl_ms()});
  }
}

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_BACKUP_KEY_WIRE_H_
