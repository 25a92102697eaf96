#include "apps/cli/backup/repository/point_format.h"

#include <glog/logging.h>
#include <zstd.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/content_hash.h"
#include "kvstore/keyspace/slots.h"

namespace troupe {
namespace {

constexpr char kPointTimeInName[] = "%Y%m%dT%H%M%E3SZ";
constexpr size_t kPointTimeDigits = sizeof("20270301T140500.123Z") - 1;
constexpr size_t kPointNameDigits = kPointTimeDigits + sizeof("-0123456789abcdef") - 1;
// Higher levels save little, and take CPU time from nodes on the same machine.
constexpr int kZstdLevel = 1;

// Removes the frame from `bytes`.
bool TakeFrame(std::string_view& bytes, google::protobuf::MessageLite& message) {
  const size_t frame_bytes = ZSTD_findFrameCompressedSize(bytes.data(), bytes.size());
  const uint64_t content_bytes = ZSTD_getFrameContentSize(bytes.data(), bytes.size());
  if (ZSTD_isError(frame_bytes) != 0 || content_bytes > kMaxPointFileBytes) return false;
  std::string content(content_bytes, '\0');
  const size_t decoded = ZSTD_decompress(content.data(), content.size(), bytes.data(), frame_bytes);
  bytes.remove_prefix(frame_bytes);
  return decoded == content.size() && message.ParseFromString(content);
}

bool IsWellFormed(const RestorePoint& point) {
  uint32_t next = 0;
  for (const RestorePoint::Shard& shard : point.shards()) {
    if (shard.first_bucket() != next || shard.last_bucket() < next || shard.last_bucket() >= kBuckets ||
        shard.copied_at() > point.time())
      return false;
    next = shard.last_bucket() + 1;
  }
  const auto is_own_file = [&point](const RestorePoint::File& file) {
    return TimeInPointFileName(file.name()) == point.time() && file.first_bucket() <= file.last_bucket() &&
           file.last_bucket() < kBuckets;
  };
  return next == kBuckets && point.kept_from() <= point.time() && std::ranges::all_of(point.files(), is_own_file);
}

}  // namespace

std::string PointTimeText(PointTime time) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromUnixMillis(time), absl::UTCTimeZone());
}

std::string PointFileName(PointTime time, std::string_view bytes, const char* suffix) {
  return absl::StrCat(absl::FormatTime(kPointTimeInName, absl::FromUnixMillis(time), absl::UTCTimeZone()), "-",
                      HashText(ChecksumOf(bytes)), suffix);
}

std::optional<PointTime> TimeInPointFileName(const std::string& name) {
  if (name.size() <= kPointNameDigits || name[kPointTimeDigits] != '-') return std::nullopt;
  const std::string suffix = name.substr(kPointNameDigits);
  if (suffix != kPointSuffix && suffix != kPointDataSuffix) return std::nullopt;
  if (name.find_first_not_of("0123456789abcdef", kPointTimeDigits + 1) != kPointNameDigits) return std::nullopt;
  // Without dashes, the parser would take all digits of the date for the year.
  const std::string text = absl::StrCat(name.substr(0, 4), "-", name.substr(4, kPointTimeDigits - 4));
  absl::Time time;
  if (!absl::ParseTime("%Y-%m%dT%H%M%E*SZ", text, &time, nullptr)) return std::nullopt;
  return absl::ToUnixMillis(time);
}

bool MatchesPointFileName(const std::string& name, std::string_view bytes) {
  return name.substr(0, kPointNameDigits).ends_with(HashText(ChecksumOf(bytes)));
}

PointTime BaseOf(const RestorePoint& point) {
  PointTime base = point.time();
  for (const RestorePoint::Shard& shard : point.shards()) base = std::min(base, shard.copied_at());
  return base;
}

const RestorePoint::Shard& ShardOfBucket(const RestorePoint& point, uint32_t bucket) {
  return *std::ranges::lower_bound(point.shards(), bucket, {}, &RestorePoint::Shard::last_bucket);
}

BackupManifest ManifestOfPoint(const RestorePoint& point) {
  BackupManifest manifest;
  manifest.set_format(point.backup_format());
  manifest.set_cluster_id(point.cluster_id());
  manifest.set_made(PointTimeText(point.time()));
  for (const RestorePoint::Shard& shard : point.shards()) manifest.add_shards()->set_revision(shard.revision());
  if (BaseOf(point) == point.time()) manifest.set_leased_keys(point.leased_keys());
  manifest.set_incomplete(point.incomplete());
  manifest.set_stored_bytes(point.stored_bytes());
  manifest.set_tls_required(point.tls_required());
  return manifest;
}

std::string EncodeFrame(const google::protobuf::MessageLite& message) {
  const std::string content = message.SerializeAsString();
  std::string frame(ZSTD_compressBound(content.size()), '\0');
  const size_t bytes = ZSTD_compress(frame.data(), frame.size(), content.data(), content.size(), kZstdLevel);
  CHECK(!ZSTD_isError(bytes)) << ZSTD_getErrorName(bytes);
  frame.resize(bytes);
  return frame;
}

absl::StatusOr<RestorePoint> DecodePoint(std::string_view bytes) {
  RestorePoint point;
  if (!TakeFrame(bytes, point)) return absl::DataLossError("is damaged: it cannot be decoded");
  if (point.format() > kPointFormat || point.backup_format() > BackupFormatAt(kNewestClusterVersion)) {
    return absl::FailedPreconditionError("has a format that a newer troupe has written; use that one");
  }
  if (!IsWellFormed(point)) return absl::DataLossError("is damaged: it is malformed");
  return point;
}

absl::Status DecodePointRows(std::string_view bytes, const std::function<absl::Status(const PointRows::Row&)>& take) {
  for (PointRows rows; !bytes.empty();) {
    if (!TakeFrame(bytes, rows)) return absl::DataLossError("is damaged: it cannot be decoded");
    for (const PointRows::Row& row : rows.rows()) {
      if (absl::Status taken = take(row); !taken.ok()) return taken;
    }
  }
  return absl::OkStatus();
}

}  // namespace troupe
