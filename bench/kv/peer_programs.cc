#include "bench/kv/peer_programs.h"

#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "bench/harness/node_process.h"
#include "bench/kv/store.h"

namespace troupe {
namespace {

constexpr char kDebianEtcd[] = "/usr/bin/etcd";

// The version follows `marker` in the output of --version.
absl::StatusOr<PeerProgram> Identify(const std::string& name, const std::string& path, const std::string& marker,
                                     const std::string& directory) {
  const auto unusable = [&](const std::string& why) {
    return absl::UnavailableError(
        absl::StrCat("cannot use \"", absl::Utf8SafeCEscape(path), "\" as ", name, ": ", why));
  };
  if (access(path.c_str(), X_OK) != 0) return unusable(std::strerror(errno));
  auto process = NodeProcess::StartOther({path, "--version"}, absl::StrCat(directory, "/", name, "-version.log"));
  if (!process.ok()) return process.status();
  const std::string output = (*process)->ReadOutput();
  const size_t found = output.find(marker);
  if (found == std::string::npos) return unusable(absl::StrCat("--version does not print \"", marker, "\""));
  const size_t begin = found + marker.size();
  return PeerProgram{name, path, output.substr(begin, output.find_first_of(" \r\n", begin) - begin)};
}

}  // namespace

absl::StatusOr<std::vector<PeerProgram>> FindPeerPrograms(const std::string& etcd, const std::string& directory) {
  std::vector<PeerProgram> peers;
  if (!etcd.empty() || access(kDebianEtcd, X_OK) == 0) {
    absl::StatusOr<PeerProgram> peer = Identify("etcd", etcd.empty() ? kDebianEtcd : etcd, "etcd Version: ", directory);
    if (!peer.ok() && !etcd.empty()) {
      return absl::InvalidArgumentError(
          absl::StrCat(peer.status().message(), "; --etcd takes the path of an etcd server"));
    }
    if (!peer.ok()) return peer.status();
    peers.push_back(*std::move(peer));
  }
  if (access(kRedisProgram, X_OK) == 0) {
    absl::StatusOr<PeerProgram> peer = Identify("redis", kRedisProgram, " v=", directory);
    if (!peer.ok()) return peer.status();
    peers.push_back(*std::move(peer));
  }
  return peers;
}

}  // namespace troupe
