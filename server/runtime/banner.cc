#include "server/runtime/banner.h"

#include <unistd.h>

#include <map>
#include <sstream>
#include <string>

#include "absl/strings/str_cat.h"
#include "server/runtime/app_flags.h"
#include "server/runtime/tls_findings.h"
#include "support/text.h"
#include "support/version.h"

namespace troupe {
namespace {

// Where a client on this machine reaches what listens there: 0.0.0.0 is no address to call.
std::string CallAt(const std::string& listening) {
  const bool everywhere = listening.starts_with("0.0.0.0:") || listening.starts_with("[::]:");
  return everywhere ? "127.0.0.1" + listening.substr(listening.rfind(':')) : listening;
}

std::string ShardsLine(const NodeConfig& config, size_t replicas) {
  if (replicas > 0) return absl::StrCat(replicas, " here; troupe status says how many nodes may fail");
  return config.storage == "off" ? "none (--storage=off)" : "none yet; troupe status shows where the replicas are";
}

std::string EtcdLine(const std::string& address) {
  return address.empty() ? "" : absl::StrCat("  etcd API ", address, "  (keyspaces are separate from native keys)\n");
}

// These lines appear only with one of their settings, so that a first try has a short banner.
std::string ProductionLines(const NodeConfig& config, const NodeRuntime& runtime) {
  const TlsMode mode = TlsModeOf(config);
  const std::string metrics = runtime.metrics_address();
  if (mode == TlsMode::kOff && metrics.empty() && config.threads.empty() && config.memory.empty()) return "";
  return absl::StrCat(metrics.empty() ? "" : absl::StrCat("  metrics  http://", metrics, "/metrics\n"), "  TLS      ",
                      TlsModeName(mode), "\n", "  limits   ",
                      Counted(runtime.resources().processors, "processor", "processors"), ", ",
                      runtime.resources().memory_bytes >> 20, " MiB of memory\n");
}

std::string WarningLines(const NodeConfig& config, NodeRuntime& runtime) {
  std::string lines;
  for (const TlsFinding& finding : AssessExposure(config, EtcdAuthEnabled(runtime.node().auth().policy()))) {
    if (finding.level == TlsFinding::Level::kFine) continue;
    absl::StrAppend(&lines, "  warning  ", finding.text.summary, ";\n           ", finding.text.remedy, "\n");
  }
  return lines;
}

std::string ExampleCommand(const NodeConfig& config, const std::string& listening, const std::string& advertised) {
  if (TlsModeOf(config) == TlsMode::kOff) return absl::StrCat("troupe --endpoint=", CallAt(listening), " status");
  // `troupe certs` puts the administrator's files beside the CA. Otherwise the bare names are placeholders.
  std::string admin = config.tls_ca.substr(0, config.tls_ca.rfind('/') + 1) + "admin";
  if (access((admin + ".crt").c_str(), F_OK) != 0) admin = "admin";
  // A certificate from another issuer may not be valid for loopback.
  return absl::StrCat("troupe --endpoint=", config.advertise.empty() ? CallAt(listening) : advertised,
                      " --tls-ca=", AsWord(config.tls_ca), " --tls-cert=", AsWord(admin + ".crt"),
                      " --tls-key=", AsWord(admin + ".key"), " status");
}

}  // namespace

std::string StartupNotes(const NodeConfig& config, const NodeRuntime& runtime) {
  const NodeFiles& files = runtime.files();
  const std::string prefix = absl::StrCat("troupe-node ", kProductVersion, ": ");
  std::ostringstream notes;
  if (!files.set_aside.empty()) {
    notes << prefix << config.name << " reinitializes and gets its data from the other nodes\n  its old data is in "
          << Harmless(files.set_aside) << ": delete that once troupe status is healthy\n";
  } else if (config.replace_copy && !files.directory->founded()) {
    notes << prefix << "the data of " << config.name << " need not be replaced, so --reinitialize changes nothing\n";
  }
  if (runtime.first_join()) notes << prefix << config.name << " is waiting to join the cluster\n";
  return notes.str();
}

std::string Banner(const NodeConfig& config, NodeRuntime& runtime, const App& app) {
  const DataDir& directory = *runtime.files().directory;
  const NodeIdentity self = runtime.node().identity();
  const std::map<ShardId, Copy> stored = runtime.files().disk->disk().logs.Copies();
  const size_t replicas = stored.size() - stored.count(kMapShard);
  const std::string& address = runtime.address();
  const std::string http = runtime.http_address();
  const char* scheme = TlsModeOf(config) == TlsMode::kOff && config.http_tls_cert.empty() ? "http" : "https";
  const char* how = !directory.founded() ? "" : directory.founder() ? "  (bootstrapped now)" : "  (joined now)";
  const std::string actors = AppActorNames(app);
  std::ostringstream banner;
  banner << "troupe-node " << kProductVersion << "\n"
         << "  node     " << self.name << "  (" << self.id << ", generation " << self.generation << ")\n"
         << "  cluster  " << self.cluster_id << how << "\n"
         << "  data     " << Harmless(directory.path()) << "  (format " << directory.format() << ")\n"
         << "  shards   " << ShardsLine(config, replicas) << "\n"
         << (actors.empty() ? "" : absl::StrCat("  actors   ", actors, "\n")) << "  gRPC     " << address
         << (self.address == address ? "" : absl::StrCat("  (other nodes call ", self.address, ")")) << "\n"
         << "  console  " << (http.empty() ? "off" : absl::StrCat(scheme, "://", http, "/")) << "\n"
         << EtcdLine(runtime.etcd_address()) << ProductionLines(config, runtime) << WarningLines(config, runtime)
         << "  try      " << ExampleCommand(config, address, self.address) << "\n";
  return banner.str();
}

}  // namespace troupe
