// The files of a repository. A restore point is one snapshot of the cluster, stored as its difference from the point
// before it.
//
//   TIME-CHECKSUM.point   the point's manifest: a RestorePoint (export.proto), as one zstd frame
//   TIME-CHECKSUM.data    some of its rows: RestorePointRows, each as a zstd frame of its own
//
// TIME is that of the point, as in 20270301T140500.123Z, so names sort by time. CHECKSUM is that of the file's bytes.
// The manifest is stored last, and commits the point.
//
// A point has either a full copy of a shard or that shard's changes, and its manifest says when each shard was last
// copied in full. So the rows of a bucket at a point are those of that copy, overlaid with those of all later points up
// to this one. Rows from before the copy do not count.
//
// Read next: repository.h, and then point_writer.h and point_merge.h.
#ifndef TROUPE_APPS_CLI_BACKUP_REPOSITORY_POINT_FORMAT_H_
#define TROUPE_APPS_CLI_BACKUP_REPOSITORY_POINT_FORMAT_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "apps/cli/backup/backup_format.h"
#include "troupe/internal/v1/export.pb.h"

namespace troupe {

using RestorePoint = internal::v1::RestorePoint;
using PointRows = internal::v1::RestorePointRows;
// In Unix milliseconds.
using PointTime = int64_t;

inline constexpr uint32_t kPointFormat = 1;
inline constexpr char kPointSuffix[] = ".point";
inline constexpr char kPointDataSuffix[] = ".data";
// A writer ends a frame and a file once they have these sizes, so each has one row or frame more at most.
inline constexpr size_t kPointFrameBytes = 1 << 20;
inline constexpr size_t kPointFileBytes = 8 << 20;
// Larger files and frames are damaged.
inline constexpr size_t kMaxPointFileBytes = 64 << 20;

// In RFC 3339, with milliseconds.
std::string PointTimeText(PointTime time);

std::string PointFileName(PointTime time, std::string_view bytes, const char* suffix);
// None unless this is the name of a manifest or of data.
std::optional<PointTime> TimeInPointFileName(const std::string& name);
bool MatchesPointFileName(const std::string& name, std::string_view bytes);

// The time of the earliest point whose rows this one needs.
PointTime BaseOf(const RestorePoint& point);
// The shard that has the bucket. The point must come from DecodePoint.
const RestorePoint::Shard& ShardOfBucket(const RestorePoint& point, uint32_t bucket);
// The manifest of an ordinary backup of the same moment, without its files.
BackupManifest ManifestOfPoint(const RestorePoint& point);

std::string EncodeFrame(const google::protobuf::MessageLite& message);
// The messages of these errors follow a file's name.
// kDataLoss: it is damaged. kFailedPrecondition: it is of a newer format.
absl::StatusOr<RestorePoint> DecodePoint(std::string_view bytes);
// Also returns the first error of `take`.
absl::Status DecodePointRows(std::string_view bytes, const std::function<absl::Status(const PointRows::Row&)>& take);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_REPOSITORY_POINT_FORMAT_H_
