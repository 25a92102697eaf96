#include "apps/cli/backup/backup_spool.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "clients/cpp/backup_wire.h"
#include "kvstore/keyspace/slots.h"

namespace troupe {
namespace {

// Approximately what a key costs in memory besides its bytes.
constexpr size_t kBufferedKeyOverhead = 128;

absl::Status SpoolError(const char* doing, const std::string& path, int error) {
  return absl::InternalError(
      absl::StrCat("cannot ", doing, " the temporary file ", path, ": ", std::generic_category().message(error)));
}

// Repeats pread or pwrite until all bytes are transferred. Returns 0, or an errno.
template <typename Transfer>
int TransferAll(Transfer transfer, int fd, std::string& bytes, off_t offset) {
  for (size_t done = 0; done < bytes.size();) {
    const ssize_t count = transfer(fd, bytes.data() + done, bytes.size() - done, offset + static_cast<off_t>(done));
    if (count == 0) return EIO;
    if (count < 0 && errno != EINTR) return errno;
    if (count > 0) done += static_cast<size_t>(count);
  }
  return 0;
}

}  // namespace

absl::Status BackupSpool::Add(const std::vector<BackupApi::Key>& keys) {
  for (const BackupApi::Key& key : keys) {
    AddBackupKey(key, buffered_[static_cast<uint32_t>(SlotOf(key.key) / kSlotsPerBucket)]);
    buffered_bytes_ += key.key.size() + key.value.size() + kBufferedKeyOverhead;
  }
  return buffered_bytes_ > max_buffered_bytes_ ? Spill() : absl::OkStatus();
}

absl::Status BackupSpool::Spill() {
  if (!file_.has_value()) {
    file_.emplace(open(path_.c_str(), O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
    if (file_->get() < 0 || unlink(path_.c_str()) != 0) return SpoolError("create", path_, errno);
  }
  for (const auto& [bucket, keys] : buffered_) {
    std::string bytes = keys.SerializeAsString();
    const int error = TransferAll(pwrite, file_->get(), bytes, file_bytes_);
    if (error != 0) return SpoolError("write", path_, error);
    spilled_[bucket].push_back({file_bytes_, bytes.size()});
    file_bytes_ += static_cast<off_t>(bytes.size());
  }
  buffered_.clear();
  buffered_bytes_ = 0;
  return absl::OkStatus();
}

absl::StatusOr<std::vector<BackupApi::Key>> BackupSpool::Take(uint32_t bucket) {
  std::vector<BackupApi::Key> keys;
  for (const Extent& extent : std::exchange(spilled_[bucket], {})) {
    std::string bytes(extent.bytes, '\0');
    const int error = TransferAll(pread, file_->get(), bytes, extent.offset);
    if (error != 0) return SpoolError("read", path_, error);
    kv::v1::RestoreKeysRequest part;
    if (!part.ParseFromString(bytes)) return SpoolError("read", path_, EIO);
    keys = TakeBackupKeys(part, std::move(keys));
  }
  keys = TakeBackupKeys(buffered_[bucket], std::move(keys));
  buffered_.erase(bucket);
  return keys;
}

}  // namespace troupe
