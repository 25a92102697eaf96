// Converts keys and system rows to and from the messages of backup.proto, which a backup's files also hold.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CALLS_BACKUP_WIRE_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CALLS_BACKUP_WIRE_H_

#include <span>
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

template <typename Message>
std::vector<BackupApi::Key> TakeBackupKeys(Message& from) {
  std::vector<BackupApi::Key> to;
  to.reserve(static_cast<size_t>(from.keys_size()));
  for (kv::v1::BackupKey& key : *from.mutable_keys()) {
    to.push_back({std::move(*key.mutable_key()), std::move(*key.mutable_value()), key.version(), key.ttl_ms()});
  }
  return to;
}

template <typename Message>
void AddSystemRows(std::span<const BackupApi::SystemRow> rows, Message& to) {
  for (const BackupApi::SystemRow& row : rows) {
    kv::v1::SystemRow& wire = *to.add_rows();
    wire.set_kind(row.kind);
    wire.set_key(row.key);
    wire.set_value(row.value);
    wire.set_version(row.version);
  }
}

template <typename Message>
std::vector<BackupApi::SystemRow> TakeSystemRows(Message& from) {
  std::vector<BackupApi::SystemRow> rows;
  rows.reserve(static_cast<size_t>(from.rows_size()));
  for (kv::v1::SystemRow& row : *from.mutable_rows()) {
    rows.push_back({row.kind(), std::move(*row.mutable_key()), std::move(*row.mutable_value()), row.version()});
  }
  return rows;
}

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CALLS_BACKUP_WIRE_H_
