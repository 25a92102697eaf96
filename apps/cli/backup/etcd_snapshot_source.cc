#include "apps/cli/backup/etcd_snapshot_source.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/limits.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr size_t kSnapshotPieceBytes = 1 << 20;
// A member's own file is longer than its database, because etcd extends the file ahead of need: by 16 MiB, or to
// twice the size.
constexpr uint64_t kSnapshotSlackBytes = 32 << 20;

bool ExceedsDeclaredSize(uint64_t bytes, uint64_t declared) {
  return bytes > kSnapshotSlackBytes && (bytes - kSnapshotSlackBytes) / 2 > declared;
}

absl::Status WithDamageRemedy(const absl::Status& status) {
  if (!absl::IsDataLoss(status)) return status;
  return absl::DataLossError(
      absl::StrCat(status.message(), "; nothing was imported; copy it again, or repeat `etcdctl snapshot save`"));
}

bool NamesRegularFile(const std::string& argument) {
  struct stat info = {};
  return argument != "-" && stat(argument.c_str(), &info) == 0 && S_ISREG(info.st_mode);
}

}  // namespace

absl::Status EtcdSnapshotSource::Open(std::istream& in) {
  opening_.emplace(call_.print.console(), "checking the snapshot: read");
  opening_->Count("MiB", "MiB");
  const std::string& name = call_.invocation.arguments[0].text;
  file_ = NamesRegularFile(name) ? LocalFile::Open(name, O_RDONLY) : CopyToTmpdir(in);
  if (!file_.ok()) return WithDamageRemedy(file_.status());

  reader_ = etcd::SnapshotReader::Open({file_->size(), std::bind_front(&EtcdSnapshotSource::Read, this)});
  opening_.reset();
  if (reader_.ok() && !summary().has_checksum) {
    call_.print.Note(
        "warning: the file has no checksum, so damage may go unnoticed, and a member's own file may lack the last "
        "writes; prefer that of `etcdctl snapshot save`");
  }
  return WithDamageRemedy(reader_.status());
}

absl::Status EtcdSnapshotSource::ReadKeys(const std::function<absl::Status(ImportRecord)>& take) const {
  return reader_->VisitKeys([&](etcdserverpb::KeyValue& item) {
    ImportRecord record;
    record.key = std::move(*item.mutable_key());
    record.value = std::move(*item.mutable_value());
    record.create_revision = item.create_revision();
    record.mod_revision = item.mod_revision();
    record.version = item.version();
    record.leased = summary().leases.contains(static_cast<uint64_t>(item.lease()));
    if (record.leased) {
      record.lease = item.lease();
    } else if (item.lease() != 0) {
      call_.print.Note(absl::StrCat("warning: the snapshot lacks the lease of ", Quoted(record.key, kMaxKeyBytes),
                                    ", so it never expires, as in etcd"));
    }
    return take(std::move(record));
  });
}

absl::StatusOr<LocalFile> EtcdSnapshotSource::CopyToTmpdir(std::istream& in) {
  std::string piece(kSnapshotPieceBytes, '\0');
  const auto read_piece = [&] { piece.resize(static_cast<size_t>(in.read(piece.data(), std::ssize(piece)).gcount())); };
  // A stream may have no end, so its header is checked first, and bounds what is copied.
  read_piece();
  const absl::StatusOr<uint64_t> declared = etcd::bolt::DeclaredBytes(piece);
  if (!declared.ok()) return declared.status();

  absl::StatusOr<LocalFile> copy = LocalFile::CreateInTmpdir();
  for (; copy.ok() && !piece.empty(); read_piece()) {
    if (ExceedsDeclaredSize(copy->size() + piece.size(), *declared)) {
      return etcd::bolt::Damaged("it is much longer than its header says");
    }
    if (absl::Status counted = CountBytes(piece.size()); !counted.ok()) return counted;
    if (absl::Status written = copy->Append(piece); !written.ok()) return written;
  }
  return copy;
}

absl::StatusOr<std::string> EtcdSnapshotSource::Read(uint64_t offset, size_t bytes) {
  std::string result;
  result.reserve(bytes);
  absl::Status read = file_->Read({offset, bytes}, [&](std::string_view piece) {
    result += piece;
    return CountBytes(piece.size());
  });
  if (!read.ok()) return read;
  return result;
}

absl::Status EtcdSnapshotSource::CountBytes(size_t bytes) {
  bytes_read_ += bytes;
  if (opening_.has_value()) opening_->Add((bytes_read_ >> 20) - opening_->keys());
  return call_.print.interrupted() ? absl::CancelledError("interrupted") : absl::OkStatus();
}

}  // namespace troupe
