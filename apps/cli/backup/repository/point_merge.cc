#include "apps/cli/backup/repository/point_merge.h"

#include <algorithm>
#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "apps/cli/backup/backup_actors.h"
#include "apps/cli/backup/backup_system_rows.h"
#include "apps/cli/backup/backup_writer.h"
#include "apps/cli/backup/repository/row_sorter.h"
#include "kvstore/keyspace/slots.h"

namespace troupe {
namespace {

constexpr size_t kMergedKeyPartBytes = 256 << 10;

// What the reader of a merged point reads from. The keys stay in their runs, and the system rows are written to files
// as an archive has them.
class MergedPoint final : public BackupWriter {
 public:
  explicit MergedPoint(LocalFile scratch) : files_{std::move(scratch)} {}

  absl::Status Write(const BackupFile& entry, const ByteSource& contents) override {
    files_.files[entry.file()] = {files_.scratch.size(), entry.bytes()};
    return contents([this](std::string_view piece) { return files_.scratch.Append(piece); });
  }
  absl::StatusOr<LocalFile> CreateScratch() override { return LocalFile::CreateInTmpdir(); }

  RowSorter& SorterOf(SystemKind kind) { return kind == SystemKind::kNone ? keys_ : system_rows_; }
  const ScratchFiles& files() const { return files_; }

  absl::Status ReadKeys(const BackupReader::KeySink& take) const {
    BackupReader::Keys part;
    size_t bytes = 0;
    absl::Status read = keys_.Read([&](const RowSorter::Row& row) {
      if (row.version == 0) return absl::OkStatus();
      part.push_back({std::string(row.key), std::string(row.value), row.version, row.ttl_ms});
      bytes += sizeof(BackupApi::Key) + row.key.size() + row.value.size();
      if (bytes < kMergedKeyPartBytes) return absl::OkStatus();
      bytes = 0;
      return take(std::exchange(part, {}));
    });
    return !read.ok() || part.empty() ? read : take(std::move(part));
  }

 private:
  RowSorter keys_{24 << 20};
  RowSorter system_rows_{16 << 20};
  ScratchFiles files_;
};

class PointMerger {
 public:
  PointMerger(const Repository& repository, const NamedPoint& point, const PointRowFilter& filter,
              ProgressLine& progress, MergedPoint& merged)
      : repository_(repository), point_(point), filter_(filter), progress_(progress), merged_(merged) {}

  absl::Status SortRows() {
    // From the newest to the oldest, because the sorter keeps the first row of each key.
    std::vector<std::string> files;
    absl::Status status = repository_.ReadChain(point_, [&](const NamedPoint& link) {
      for (const RestorePoint::File& file : link.manifest.files()) {
        if (IsNeeded(file, link.manifest.time())) files.push_back(file.name());
      }
    });
    if (!status.ok()) return status;
    progress_.Count("row", "rows");
    status = repository_.ReadFiles(files, [this](const std::string& name, const absl::StatusOr<std::string>& bytes) {
      return bytes.ok() ? AddFile(name, *bytes) : bytes.status();
    });
    if (status.ok()) status = merged_.SorterOf(SystemKind::kNone).Finish();
    return status.ok() ? merged_.SorterOf(SystemKind::kAuth).Finish() : status;
  }

  absl::Status CountKeys(BackupManifest& manifest) const {
    BackupFile all;
    // A cluster recognizes the backup of an unfinished restore by the names of its files.
    all.set_file(point_.name);
    absl::Status read = merged_.SorterOf(SystemKind::kNone).Read([&](const RowSorter::Row& row) {
      if (row.version == 0) return absl::OkStatus();
      all.set_keys(all.keys() + 1);
      all.set_bytes(all.bytes() + row.key.size() + row.value.size());
      return progress_.interrupted() ? absl::CancelledError("interrupted") : absl::OkStatus();
    });
    *manifest.add_buckets() = std::move(all);
    return read;
  }

  absl::Status WriteSystemRows(BackupManifest& manifest) {
    std::vector<BackupApi::SystemRow> users;
    ActorBackup actors(merged_);
    absl::Status status = merged_.SorterOf(SystemKind::kAuth).Read([&](const RowSorter::Row& row) {
      const auto kind = static_cast<SystemKind>(row.kind);
      if (row.version == 0 || (kind == SystemKind::kEtcd && !IsOpen(TagOf(row.key)))) return absl::OkStatus();
      BackupApi::SystemRow copy{row.kind, std::string(row.key), std::string(row.value), row.version};
      if (kind != SystemKind::kAuth) return actors.Add({&copy, 1});
      users.push_back(std::move(copy));
      return absl::OkStatus();
    });
    if (!status.ok()) return status;
    absl::StatusOr<ShardActors> files = std::move(actors).Finish();
    if (!files.ok()) return files.status();
    AddActorFiles({&*files, 1}, manifest);
    return WriteUsers(users, merged_, manifest);
  }

 private:
  bool IsNeeded(const RestorePoint::File& file, PointTime time) const {
    return std::ranges::any_of(point_.manifest.shards(), [&](const RestorePoint::Shard& shard) {
      return shard.copied_at() <= time && shard.first_bucket() <= file.last_bucket() &&
             file.first_bucket() <= shard.last_bucket();
    });
  }

  absl::Status AddFile(const std::string& name, const std::string& bytes) {
    if (progress_.interrupted()) return absl::CancelledError("interrupted");
    const PointTime time = TimeInPointFileName(name).value();
    uint64_t rows = 0;
    const absl::Status added = DecodePointRows(bytes, [&](const PointRows::Row& row) {
      ++rows;
      return AddRow(row, time);
    });
    progress_.Add(rows);
    return absl::IsDataLoss(added) ? repository_.AboutFile(name, added) : added;
  }

  absl::Status AddRow(const PointRows::Row& stored, PointTime time) {
    const auto kind = static_cast<SystemKind>(stored.kind());
    const RestorePoint::Shard& shard = ShardOfBucket(point_.manifest, SlotOf(stored.key()) / kSlotsPerBucket);
    if (time < shard.copied_at() || (filter_ && !filter_(kind, stored.key()))) return absl::OkStatus();
    RowSorter::Row row{stored.kind(), stored.key(), stored.value(), stored.version()};
    if (stored.expires() > shard.clock()) {
      row.ttl_ms = stored.expires() - shard.clock();
    } else if (stored.expires() != 0) {
      row = {.kind = row.kind, .key = row.key};  // as a deletion, it still hides the key's earlier values
    }
    if (IsKeyspaceHead(kind, row.key)) {
      open_keyspaces_.try_emplace(std::string(TagOf(row.key)),
                                  row.version != 0 && StateOfKeyspace(stored.value()) == KeyspaceState::kOpen);
    }
    return merged_.SorterOf(kind).Add(row);
  }

  // The rows of any other keyspace are incomplete.
  bool IsOpen(std::string_view keyspace) const {
    const auto found = open_keyspaces_.find(keyspace);
    return found != open_keyspaces_.end() && found->second;
  }

  const Repository& repository_;
  const NamedPoint& point_;
  const PointRowFilter& filter_;
  ProgressLine& progress_;
  MergedPoint& merged_;
  std::map<std::string, bool, std::less<>> open_keyspaces_;  // by the newest head of each
};

}  // namespace

absl::StatusOr<BackupReader> MergePoint(const Repository& repository, const NamedPoint& point,
                                        const PointRowFilter& filter, ProgressLine& progress) {
  absl::StatusOr<LocalFile> scratch = LocalFile::CreateInTmpdir();
  if (!scratch.ok()) return scratch.status();
  const auto merged = std::make_shared<MergedPoint>(*std::move(scratch));
  BackupManifest manifest = ManifestOfPoint(point.manifest);
  PointMerger merger(repository, point, filter, progress, *merged);
  absl::Status status = merger.SortRows();
  if (status.ok()) status = merger.CountKeys(manifest);
  if (status.ok()) status = merger.WriteSystemRows(manifest);
  if (!status.ok()) return status;
  return BackupReader(
      std::move(manifest),
      [merged](const std::string& name, uint64_t max_bytes, const ByteSink& sink) {
        return merged->files().Load(name, max_bytes, sink);
      },
      [merged](const BackupReader::KeySink& take) { return merged->ReadKeys(take); });
}

}  // namespace troupe
