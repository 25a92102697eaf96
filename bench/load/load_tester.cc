#include "bench/load/load_tester.h"

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <memory>
#include <string>
#include <system_error>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "bench/harness/cluster.h"
#include "bench/harness/machine.h"
#include "bench/harness/node_process.h"
#include "bench/load/counter_load.h"
#include "bench/load/load_report.h"
#include "clients/cpp/actor_client.h"
#include "clients/cpp/client.h"

namespace troupe::bench {
namespace {

constexpr absl::Duration kDiscoveryTimeout = absl::Seconds(5);

std::string CannotWrite(const std::string& path) {
  return absl::StrCat("--html: cannot write ", path, ": ", std::strerror(errno));
}

// Fails before a long run instead of after it. An earlier report stays as it is.
absl::Status CheckWritable(const std::string& path) {
  std::error_code ignored;
  const bool existed = std::filesystem::exists(std::filesystem::symlink_status(path, ignored));
  if (!std::ofstream(path, std::ios::app)) return absl::InvalidArgumentError(CannotWrite(path));
  if (!existed) std::filesystem::remove(path, ignored);
  return absl::OkStatus();
}

absl::Status Unusable(const std::string& address, const absl::Status& cause) {
  const char* const remedy = absl::IsPermissionDenied(cause)  ? "; the role needs --monitor --call=counter:load-"
                             : absl::IsUnauthenticated(cause) ? "; see the TLS flags in troupe-bench load --help"
                                                              : "";
  return absl::UnavailableError(absl::StrCat("cannot load ", address, ": ", cause.message(), remedy));
}

// The live nodes that accept calls to counters from here.
absl::StatusOr<std::vector<LoadNode>> DiscoverNodes(const std::string& endpoint, const ClientOptions& options,
                                                    LoadMode mode, const std::atomic<bool>& stop) {
  const absl::StatusOr<KvApi::MemberList> list = Client({endpoint}, options).ListMembers(kDiscoveryTimeout);
  if (!list.ok()) return Unusable(endpoint, list.status());
  std::vector<LoadNode> nodes;
  for (const KvApi::MemberView& member : list->members) {
    if (stop) return absl::CancelledError("interrupted");
    const bool given = member.name == list->asked;
    if (!given && member.state != "alive" && member.state != "suspect") continue;
    const std::string& address = given ? endpoint : member.address;
    ActorClient client({address}, options);
    const absl::Status found = client.Lookup("counter:load-probe", {.timeout = kDiscoveryTimeout}).Wait().status();
    if (found.ok()) {
      nodes.push_back({member.name, address});
    } else if (given) {
      return Unusable(address, found);
    } else if (mode == LoadMode::kLocal) {
      return absl::UnavailableError(absl::StrCat(Unusable(address, found).message(),
                                                 "; --mode=local must reach every node, and --mode=mixed need not"));
    } else {
      std::cerr << "warning: " << Unusable(address, found).message() << "; it gets no calls\n";
    }
  }
  if (nodes.empty()) return Unusable(endpoint, absl::UnavailableError("it lists no live node"));
  if (mode == LoadMode::kForward && nodes.size() == 1) {
    return absl::InvalidArgumentError("--mode=forward: needs two nodes, but only one is reachable; use --mode=mixed");
  }
  return nodes;
}

absl::Status Publish(const LoadReport& report) {
  const LoadTestConfig& config = report.config;
  std::cout << (config.json ? LoadAsJson(report) : LoadAsText(report)) << std::flush;
  if (!config.html.empty()) {
    std::ofstream file(config.html);
    if (!(file << LoadAsHtml(report) << std::flush)) return absl::UnavailableError(CannotWrite(config.html));
  }
  if (report.passed()) return absl::OkStatus();
  return absl::UnavailableError(report.check_passed() ? absl::StrCat(report.measured.failed(), " calls failed")
                                                      : "the check of the counters failed");
}

absl::Status Measure(const LoadTestConfig& config, size_t nodes, CounterLoad& load, const std::atomic<bool>& stop) {
  std::cerr << DescribeLoad(config, nodes) << "\nactivating " << load.prefix() << "*\n";
  if (absl::Status activated = load.Activate(); !activated.ok()) return activated;
  LoadReport report{.config = config, .machine = DescribeMachine(), .nodes = nodes};
  report.measured = load.Run(config.plan, [](const LoadInterval& interval) { std::cerr << ProgressLine(interval); });
  const absl::StatusOr<CounterCheck> check = load.Check();
  if (stop) return absl::CancelledError("interrupted");
  report.check = check.value_or(CounterCheck());
  report.check_error = std::string(check.status().message());
  return Publish(report);
}

absl::Status LoadCluster(const LoadTestConfig& config, const std::string& endpoint, const std::atomic<bool>& stop) {
  const absl::StatusOr<ClientOptions> options = LoadCredentials(config.credentials);
  if (!options.ok()) return options.status();
  const absl::StatusOr<std::vector<LoadNode>> nodes = DiscoverNodes(endpoint, *options, config.mode, stop);
  if (!nodes.ok()) return nodes.status();
  CounterLoad load({.nodes = *nodes, .actors = config.actors, .mode = config.mode, .client = *options}, stop);
  absl::Status status = Measure(config, nodes->size(), load, stop);
  if (config.endpoint.empty()) return status;
  const absl::Status deleted = load.Delete();
  if (!deleted.ok()) std::cerr << "warning: some of the counters " << load.prefix() << "* could not be deleted\n";
  status.Update(deleted);
  return status;
}

absl::Status LoadTemporaryNodes(const LoadTestConfig& config, const std::string& directory,
                                const std::atomic<bool>& stop) {
  std::cerr << "starting " << config.nodes << (config.nodes == 1 ? " node\n" : " nodes\n");
  ClusterSetup setup;
  if (!config.durable) setup.program = "troupe-bench-node";
  if (!config.memory.empty()) setup.flags = {"--memory=" + config.memory};
  TroupeCluster cluster(directory, stop, setup);
  if (absl::Status started = cluster.StartBalanced(config.nodes); !started.ok()) return started;
  const absl::Status status = LoadCluster(config, cluster.endpoint(0), stop);
  const absl::Status runs = cluster.CheckRuns();
  return runs.ok() ? status : runs;
}

}  // namespace

absl::Status RunLoadTester(const LoadTestConfig& config, const std::atomic<bool>& stop) {
  if (!config.html.empty()) {
    if (absl::Status writable = CheckWritable(config.html); !writable.ok()) return writable;
  }
  if (!config.endpoint.empty()) return LoadCluster(config, config.endpoint, stop);
  const absl::StatusOr<std::unique_ptr<ScratchDirectory>> directory = ScratchDirectory::Make();
  if (!directory.ok()) return directory.status();
  absl::Status status = LoadTemporaryNodes(config, (*directory)->path(), stop);
  (*directory)->KeepLogsOnFailure(status);
  return status;
}

}  // namespace troupe::bench
