#include "bench/actors/remote_pair.h"

#include <algorithm>
#include <fstream>
#include <memory>
#include <set>
#include <sstream>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "bench/harness/node_process.h"

namespace troupe::bench {
namespace {

constexpr char kTroupe[] = "troupe";
constexpr absl::Duration kStartUpTimeout = absl::Seconds(60);

std::vector<std::string> Concatenated(std::vector<std::string> first, const std::vector<std::string>& second) {
  first.insert(first.end(), second.begin(), second.end());
  return first;
}

std::vector<std::string> WorkloadsOf(const std::vector<std::string>& results) {
  std::vector<std::string> workloads;
  for (const std::string& result : results) {
    std::string workload = result.substr(0, result.find('.'));
    if (std::find(workloads.begin(), workloads.end(), workload) == workloads.end()) {
      workloads.push_back(std::move(workload));
    }
  }
  return workloads;
}

class ProcessPair {
 public:
  ProcessPair(const RemoteSystem& system, std::string directory, const std::atomic<bool>& stop)
      : system_(system), directory_(std::move(directory)), stop_(stop) {}
  ProcessPair(const ProcessPair&) = delete;
  ProcessPair& operator=(const ProcessPair&) = delete;

  // Nothing of theirs is kept, so a graceful stop would only take time.
  ~ProcessPair() {
    if (sender_ != nullptr) sender_->Kill();
    if (receiver_ != nullptr) receiver_->Kill();
  }

  absl::Status Start(const std::vector<std::string>& workloads, double seconds) {
    return system_.name == kTroupe ? StartNodes(workloads, seconds) : StartPeers(workloads, seconds);
  }

  absl::StatusOr<std::map<std::string, double>> Collect(const std::vector<std::string>& results, absl::Time deadline) {
    std::map<std::string, double> values;
    while (values.size() < results.size()) {
      const absl::StatusOr<std::string> line = sender_->ReadLine(deadline, stop_);
      if (!line.ok()) return line.status();
      if (*line == "stop_receiver") receiver_->SetFrozen(true);
      std::istringstream words(*line);
      std::string name;
      double value = 0;
      if (words >> name >> value && std::find(results.begin(), results.end(), name) != results.end()) {
        values[name] = value;
      }
    }
    if (absl::Status runs = receiver_->CheckRuns(); !runs.ok()) return runs;
    return values;
  }

 private:
  absl::Status StartNodes(const std::vector<std::string>& workloads, double seconds) {
    const std::string transport = "--peer-transport=" + system_.transport;
    auto receiver =
        NodeProcess::Start(system_.command[0], directory_, {.name = "receiver", .flags = {transport}}, stop_);
    if (!receiver.ok()) return receiver.status();
    receiver_ = *std::move(receiver);
    return Launch({system_.command[0], "--name=sender", "--listen=127.0.0.1:0", "--data-dir=" + directory_ + "/sender",
                   "--join=" + receiver_->address(), "--workloads=" + absl::StrJoin(workloads, ","),
                   absl::StrCat("--seconds=", seconds), transport},
                  "sender", sender_);
  }

  absl::Status StartPeers(const std::vector<std::string>& workloads, double seconds) {
    // Erlang creates the cookie that its two nodes share in HOME.
    const std::vector<std::string> command =
        Concatenated({"/usr/bin/env", "HOME=" + directory_, "ERL_CRASH_DUMP_SECONDS=0"}, system_.command);
    if (absl::Status status = Launch(Concatenated(command, {"receive"}), "receiver", receiver_); !status.ok()) {
      return status;
    }
    const absl::StatusOr<std::string> line = receiver_->ReadLine(absl::Now() + kStartUpTimeout, stop_);
    if (!line.ok()) return line.status();
    if (!line->starts_with("address ")) return absl::InternalError("the receiver printed no address, but: " + *line);
    const std::vector<std::string> send = {"send", line->substr(line->find(' ') + 1), absl::StrFormat("%f", seconds)};
    return Launch(Concatenated(Concatenated(command, send), workloads), "sender", sender_);
  }

  absl::Status Launch(std::vector<std::string> arguments, const char* role, std::unique_ptr<NodeProcess>& process) {
    auto started = NodeProcess::StartOther(std::move(arguments), absl::StrCat(directory_, "/", role, ".log"));
    if (!started.ok()) return started.status();
    process = *std::move(started);
    return absl::OkStatus();
  }

  const RemoteSystem& system_;
  const std::string directory_;
  const std::atomic<bool>& stop_;
  std::unique_ptr<NodeProcess> receiver_;
  std::unique_ptr<NodeProcess> sender_;
};

absl::StatusOr<std::map<std::string, double>> RunPairIn(const std::string& directory, const RemoteSystem& system,
                                                        const std::vector<std::string>& results, double seconds,
                                                        const std::atomic<bool>& stop) {
  const std::vector<std::string> workloads = WorkloadsOf(results);
  ProcessPair pair(system, directory, stop);
  if (absl::Status started = pair.Start(workloads, seconds); !started.ok()) return started;
  return pair.Collect(results, absl::Now() + kStartUpTimeout + absl::Seconds(2 * seconds) * workloads.size());
}

}  // namespace

RemoteSystem TroupeRemoteSystem(const std::string& transport) {
  return {.name = kTroupe, .command = {ProgramBesideThis("troupe-bench-node")}, .transport = transport};
}

std::vector<std::string> RemotePeerNames() { return {"erlang", "protoactor"}; }

std::vector<RemoteSystem> RemotePeersIn(const std::string& directory) {
  const int cores = std::max(1, static_cast<int>(std::thread::hardware_concurrency()));
  std::vector<RemoteSystem> peers;
  for (const std::string& name : RemotePeerNames()) {
    std::ifstream file(absl::StrCat(directory, "/", name, "_remote.version"));
    std::string version;
    if (!std::getline(file, version)) continue;
    for (const int threads : std::set<int>{1, cores}) {
      peers.push_back({.name = name,
                       .version = version,
                       .threads = threads,
                       .command = {absl::StrCat(directory, "/", name, "_remote_peer"), absl::StrCat(threads)}});
    }
  }
  return peers;
}

absl::StatusOr<std::map<std::string, double>> RunRemotePair(const RemoteSystem& system,
                                                            const std::vector<std::string>& results, double seconds,
                                                            const std::atomic<bool>& stop) {
  const absl::StatusOr<std::unique_ptr<ScratchDirectory>> scratch = ScratchDirectory::Make();
  if (!scratch.ok()) return scratch.status();
  absl::StatusOr<std::map<std::string, double>> values = RunPairIn((*scratch)->path(), system, results, seconds, stop);
  const absl::Status& status = values.status();
  (*scratch)->KeepLogsOnFailure(status);
  if (status.ok() || absl::IsCancelled(status)) return values;
  return absl::Status(status.code(), absl::StrCat(system.name, ": ", status.message()));
}

}  // namespace troupe::bench
