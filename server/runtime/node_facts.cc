#include "server/runtime/node_facts.h"

#include <utility>

#include "kvstore/storage/busy_time.h"
#include "server/http/process_stats.h"
#include "support/text.h"
#include "support/version.h"

namespace troupe {
namespace {

// A path may be any bytes, but clients reject a response with a string that is not UTF-8.
std::string ShownPath(const DataDir& directory) {
  return IsUtf8(directory.path()) ? directory.path() : Escaped(directory.path());
}

}  // namespace

cluster::v1::NodeInfo DescribeUnstarted(const NodeConfig& config, const DataDir& directory, const std::string& address,
                                        Duration uptime) {
  cluster::v1::NodeInfo node;
  node.set_name(directory.node_name());
  node.set_node_id(directory.node_id());
  node.set_generation(directory.generation());
  node.set_address(address);
  node.set_version(kProductVersion);
  node.mutable_uptime()->set_seconds(absl::ToInt64Seconds(uptime));
  node.set_data_dir(ShownPath(directory));
  node.set_format(directory.format());
  node.set_tls_mode(TlsModeName(TlsModeOf(config)));
  return node;
}

NodeFacts FactsOf(const ParsedConfig& parsed, const std::map<std::string, std::string>& chosen,
                  const DataDir& directory, Instant now) {
  NodeFacts facts{.version = kProductVersion,
                  .data_dir = ShownPath(directory),
                  .format = [&directory] { return directory.format(); },
                  .started = now};
  facts.tls_mode = TlsModeName(TlsModeOf(parsed.config));
  for (SettingInForce& setting : SettingsInForce(parsed)) {
    if (const auto found = chosen.find(setting.name); setting.value.empty() && found != chosen.end()) {
      setting.value = found->second;
    }
    facts.settings.push_back({std::move(setting.name), std::move(setting.value), std::move(setting.origin)});
  }
  return facts;
}

ResourceUse MeasureResources(const Resources& planned, const DiskUse& disk) {
  const ProcessStats process = ReadProcessStats(/*count_fds=*/false).value_or(ProcessStats());
  ResourceUse use{.cpu_seconds = process.cpu_seconds, .resident_bytes = process.resident_bytes};
  use.capacity.set_processors(static_cast<uint32_t>(planned.processors));
  use.capacity.set_memory_bytes(planned.memory_bytes);
  use.capacity.set_disk_bytes(disk.total);
  use.capacity.set_disk_free_bytes(disk.free);
  for (const auto& [name, seconds] : BusyTime::OfProcess()) {
    if (name.first == BusyTime::kReplica) use.replica_cpu_seconds[name.second] = seconds;
  }
  return use;
}

}  // namespace troupe
