#include "bench/kv/etcd_program.h"

#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "bench/harness/node_process.h"

namespace troupe {
namespace {

constexpr char kDebianEtcd[] = "/usr/bin/etcd";

// `directory` takes the program's stderr.
absl::StatusOr<std::string> EtcdVersion(const std::string& path, const std::string& directory) {
  const auto unusable = [&](const std::string& why) {
    return absl::UnavailableError(absl::StrCat("cannot use \"", absl::Utf8SafeCEscape(path), "\" as etcd: ", why));
  };
  if (access(path.c_str(), X_OK) != 0) return unusable(std::strerror(errno));
  auto process = NodeProcess::StartOther({path, "--version"}, directory + "/etcd-version.log");
  if (!process.ok()) return process.status();
  const std::string output = (*process)->ReadOutput();
  const std::string marker = "etcd Version: ";
  const size_t found = output.find(marker);
  if (found == std::string::npos) return unusable(absl::StrCat("--version does not print \"", marker, "\""));
  const size_t begin = found + marker.size();
  return output.substr(begin, output.find_first_of(" \r\n", begin) - begin);
}

}  // namespace

absl::StatusOr<std::string> FindEtcd(const BenchRun& run) {
  const bool named = !run.config.etcd.empty();
  if (!named && access(kDebianEtcd, X_OK) != 0) return std::string();
  std::string path = named ? run.config.etcd : std::string(kDebianEtcd);
  const absl::StatusOr<std::string> version = EtcdVersion(path, run.directory);
  if (!version.ok() && named) {
    return absl::InvalidArgumentError(
        absl::StrCat(version.status().message(), "; --etcd takes the path of an etcd server"));
  }
  if (!version.ok()) return version.status();
  run.report.Describe("; compared with etcd " + *version);
  return path;
}

}  // namespace troupe
