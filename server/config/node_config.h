// A node's settings, which come from flags, environment variables and the config file.
//
// Read next: config_file.h, setting_values.h, setting_checks.h, node_help.cc.
#ifndef TROUPE_SERVER_CONFIG_NODE_CONFIG_H_
#define TROUPE_SERVER_CONFIG_NODE_CONFIG_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "cluster/tls/tls_mode.h"
#include "server/config/setting_values.h"

namespace troupe {

// The settings of one troupe-node. A setting has one name everywhere: `--data-dir` as a flag, TROUPE_DATA_DIR in the
// environment, `data-dir` in the TOML file. A flag outranks the environment, the environment outranks the file, and the
// file outranks the default, setting by setting.
struct NodeConfig {
  // The most addresses in `join`.
  static constexpr size_t kMaxJoin = 16;
  static constexpr uint32_t kMaxShards = 1024;
  static constexpr uint32_t kMaxThreads = 1024;
  static constexpr uint64_t kMinMemory = uint64_t{256} << 20;

  // 1 to 63 of a-z 0-9 - _ . with a letter or a digit first, because the name becomes part of paths and actor
  // addresses.
  std::string name = "n1";
  // HOST:PORT or [IPv6]:PORT. The default is loopback, since TLS is off by default. Port 0 takes any free one.
  std::string listen = "127.0.0.1:7101";
  // HOST:PORT at which the other nodes call this one; port 0 stands for the port that was taken. When this is empty,
  // AdvertisedAddress derives the address from `listen`.
  std::string advertise;
  // HOST:PORT of each node whose cluster this one joins; this node's own may be among them. A node without any founds a
  // cluster when its directory is empty. The flag --join may be repeated, and commas separate several in one value.
  std::vector<std::string> join;
  // The default is ./troupe-data/NAME, so that nodes started side by side do not meet in one directory.
  std::string data_dir;
  // HOST:PORT for the console, the metrics and the API, on loopback unless TLS is required; "off" for none. HttpAddress
  // says what an empty one means.
  std::string http;
  std::string log_level = "info";   // debug, info, warning or error
  std::string log_format = "text";  // text or json
  // How long the node may take to stop, such as 5s or 1m30s.
  std::string stop_timeout = "5s";
  // What the node leaves free on its disk, as in 10GiB or 512MiB; or a part of the disk, as in 5%, but not less than
  // 256 MiB. "auto" is the size of the node's data, between 256 MiB and 5% of the disk.
  std::string disk_reserve = "auto";
  // The most that a node sends of its shards' data in a second, to nodes that need a copy, as in 64MiB.
  std::string snapshot_rate = "64MiB";
  // A flag only: what it asks for is done once, at most.
  bool replace_copy = false;
  // The node's failure domain, written like `name`. The replicas of a shard are spread over zones.
  std::string zone;
  // "off" for a node that serves clients and runs actors, but holds no replicas. It needs `join`.
  std::string storage = "on";
  // How long a node may be down before its replicas are rebuilt elsewhere; "off" for never.
  std::string replace_after = "5m";
  // These two count only when this node creates the cluster. Empty stands for 3 replicas and "auto".
  std::string replicas;
  std::string shards;
  // If set, the nodes in `join`, which must be this many and include this one, create one cluster together.
  std::string bootstrap_expect;
  // PEM files: the node's certificate followed by its intermediates, its key, and the CAs of nodes and clients. All
  // three or none. They are read again when they change.
  std::string tls_cert;
  std::string tls_key;
  std::string tls_ca;
  // "required", which is the default with a certificate; "transitional", which also accepts plaintext; or "off", which
  // lets a node without a certificate serve other machines.
  std::string tls_mode;
  // HOST:PORT for the probes and the metrics alone, in plaintext and without authentication. Empty for none.
  std::string metrics_listen;
  // The processors and the memory that the node plans for, as in 4 and 2GiB. By default those that the CPU affinity
  // and the cgroup allow.
  std::string threads;
  std::string memory;
  // The origins of web pages that may open a WebSocket, in lower case, such as https://app.example.com; or only "*".
  std::vector<std::string> websocket_origins;
  // The OTLP/gRPC collector for spans, as http://HOST:PORT or https://HOST:PORT. Empty for none.
  std::string otlp_endpoint;
  // The CAs of an https collector, as a PEM file. Empty for the system's.
  std::string otlp_ca;
  // A file with a "name: value" line for each header. Settings are public, so they must not hold the credentials.
  std::string otlp_headers_file;
  // The share of requests without a trace context that begin a trace, from 0 to 1.
  std::string trace_sample_ratio = "0";
  // How often the node probes another one, from 100ms to 10s. A probe times out after 0.4 periods.
  std::string gossip_period = "500ms";
  // How long a node that misses a probe has to answer before it is declared dead, from two periods to 10m. Empty stands
  // for four periods.
  std::string suspect_timeout;
  // "on" binds each worker to one of the allowed CPUs, and a list such as 0-3,8 to one of those.
  std::string pin_threads = "off";
  // HOST:PORT for etcd's v3 API, whose keyspaces are separate from the native keys. Empty for none.
  std::string etcd_listen;
  // "grpc" or "tcp": the protocol with which this node dials others. It accepts both, so nodes may differ.
  std::string peer_transport = "grpc";
  // The ID of a cluster that this node has bootstrapped on purpose. It then serves even if another cluster claims it.
  std::string keep_cluster;
  // HOST:PORT in etcd's member list. Empty derives it from etcd_listen.
  std::string etcd_advertise;
  // PEM files for one client port, from any issuer. They never make a peer, and are read again when they change. With
  // etcd_tls_ca, every client of that port needs a certificate from it.
  std::string etcd_tls_cert;
  std::string etcd_tls_key;
  std::string etcd_tls_ca;
  // "on" makes the common name in a certificate from etcd_tls_ca a login, as etcd's --client-cert-auth does.
  std::string etcd_client_cert_auth = "off";
  std::string http_tls_cert;
  std::string http_tls_key;
};

// A setting as it is in force, with its origin.
struct SettingInForce {
  std::string name, value, origin;
};

struct ParsedConfig {
  enum class Action { kRun, kPrintConfig, kHelp, kVersion, kClusterHelp, kSecurityHelp, kTracingHelp, kTuningHelp };

  Action action = Action::kRun;
  NodeConfig config;
  // Where each setting comes from, by its name: "flag --name", "env TROUPE_NAME", "file troupe.toml:3" or "default".
  std::map<std::string, std::string> origins;
  bool empty_file = false;  // a config file was given, and has no settings
};

// Returns a variable's value. An unset and an empty variable are the same.
using EnvironmentLookup = std::function<std::optional<std::string>(const std::string& name)>;
// Returns the whole content of a file, or the reason why it cannot be read.
using FileReader = std::function<absl::StatusOr<std::string>(const std::string& path)>;

// `args` are the arguments after the program's name. Every error is kInvalidArgument, and names the flag,
// variable or place in the file at fault and what would be right; the program prints it after "error: " and exits with
// 2. With --help or --version nothing else is checked. The file that --config or TROUPE_CONFIG names is checked whole,
// even where something outranks it.
absl::StatusOr<ParsedConfig> ParseNodeConfig(const std::vector<std::string>& args, const EnvironmentLookup& environment,
                                             const FileReader& read_file);

// Checks settings that a program has filled in, as if they were flags, and completes those that are empty.
absl::StatusOr<ParsedConfig> CompleteNodeConfig(const NodeConfig& config);

// The flags that ParseNodeConfig accepts, with their dashes.
std::vector<std::string> NodeFlags();

std::vector<SettingInForce> SettingsInForce(const ParsedConfig& parsed);
// Returns every setting with its origin behind it, as a TOML file that gives the same settings again.
std::string PrintNodeConfig(const ParsedConfig& parsed);

// The address at which other nodes call this one, which listens at `listening`, the HOST:PORT that was taken. A host
// that stands for every address of the machine, such as 0.0.0.0, cannot be called: `machine_name` takes its place.
std::string AdvertisedAddress(const NodeConfig& config, const std::string& listening, const std::string& machine_name);

// The HOST:PORT at which clients reach etcd's API, which has taken `listening`. Without etcd_advertise, the host
// is that of `advertised`, unless the API listens on one of its own.
std::string AdvertisedEtcdAddress(const NodeConfig& config, const std::string& listening,
                                  const std::string& advertised);

// Where the node serves HTTP; empty if it does not. By default that is on loopback, at a port that is greater by
// kHttpPortAfter than the one taken at `listening`; kOutOfRange: there is none.
inline constexpr int kHttpPortAfter = 200;
absl::StatusOr<std::string> HttpAddress(const NodeConfig& config, const std::string& listening);

TlsMode TlsModeOf(const NodeConfig& config);
// Whether the operator has opened the node to other machines with --tls-mode=off. TlsModeOf is also kOff for a node
// that merely has no certificate.
bool TlsIsTurnedOff(const NodeConfig& config);

// Whether only this machine can reach the gRPC port.
bool ListensOnLoopback(const NodeConfig& config);
// Whether other machines can reach etcd's API.
bool ExposesEtcdApi(const NodeConfig& config);
// Whether only this machine can reach the node's data, through any of its ports.
bool ServesOnlyLoopback(const NodeConfig& config);

// The names of the environment variables that ParseNodeConfig reads.
std::vector<std::string> NodeVariables();

// The text that --help prints.
std::string_view NodeHelp();
// The text that --help=cluster prints.
std::string_view NodeClusterHelp();
// The text that --help=security prints.
std::string_view NodeSecurityHelp();
// The text that --help=tracing prints.
std::string_view NodeTracingHelp();
// The text that --help=tuning prints.
std::string_view NodeTuningHelp();

// The environment and the files of this process, for main(). Files are read within the limits of config_limits.h.
std::optional<std::string> ProcessEnvironment(const std::string& name);
absl::StatusOr<std::string> ReadWholeFile(const std::string& path);

}  // namespace troupe

#endif  // TROUPE_SERVER_CONFIG_NODE_CONFIG_H_
