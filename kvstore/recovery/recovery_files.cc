#include "kvstore/recovery/recovery_files.h"

#include <glog/logging.h>
#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/directory/data_dir_io.h"
#include "proto/json_mapping.h"
#include "support/encoding.h"

namespace troupe::recovery {
namespace {

// A plan for 1,024 shards with five replicas each has about 2 MB.
constexpr uintmax_t kMaxJsonBytes = 64 << 20;

absl::Status NotOurs(const std::string& path, const char* what, const char* step, const std::string& why) {
  return absl::InvalidArgumentError(
      absl::StrCat(path, " is not a recovery ", what, ": ", why, "\n  use the output of: troupe-node recover ", step));
}

absl::Status ReadJson(const std::string& path, const char* what, const char* step, google::protobuf::Message& message) {
  absl::StatusOr<std::string> json = file::Read(path, kMaxJsonBytes);
  if (absl::IsInvalidArgument(json.status()) || absl::IsOutOfRange(json.status())) {
    return NotOurs(path, what, step, absl::StrCat("it is ", json.status().message()));
  }
  if (!json.ok()) return data_dir_io::FileError(json.status(), "read " + path);
  json = DecodeTextFile(*std::move(json));
  if (!json.ok()) return absl::InvalidArgumentError(absl::StrCat(path, ": ", json.status().message()));
  if (json->empty()) return NotOurs(path, what, step, "it is empty");
  const auto parsed = google::protobuf::util::JsonStringToMessage(*json, &message);
  if (parsed.ok()) return absl::OkStatus();
  const std::string why(parsed.message());
  return NotOurs(path, what, step, why.substr(0, std::min<size_t>(why.find('\n'), 200)));
}

}  // namespace

std::string ToJson(const google::protobuf::Message& message) {
  absl::StatusOr<std::string> json = MessageAsJson(message, {.indented = true});
  CHECK(json.ok()) << json.status();
  return *std::move(json);
}

absl::StatusOr<RecoveryReport> ReadReport(const std::string& path) {
  RecoveryReport report;
  if (absl::Status read = ReadJson(path, "report", "inspect", report); !read.ok()) return read;
  if (report.node_id().empty()) return NotOurs(path, "report", "inspect", "it names no node");
  return report;
}

absl::StatusOr<Plan> ReadPlan(const std::string& path) {
  Plan plan;
  if (absl::Status read = ReadJson(path, "plan", "plan", plan); !read.ok()) return read;
  const absl::Status valid = CheckPlan(plan);
  if (!valid.ok()) return absl::InvalidArgumentError(absl::StrCat(path, ": ", valid.message()));
  return plan;
}

}  // namespace troupe::recovery
