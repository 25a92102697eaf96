#include "apps/node/node_config.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <set>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "absl/time/time.h"
#include "apps/cli/nearest.h"
#include "apps/cli/text.h"
#include "apps/node/config_file.h"
#include "apps/node/config_limits.h"
#include "apps/node/host_port.h"

namespace troupe {
namespace {

struct SettingInfo {
  std::string name;
  std::string variable;
  std::string example;
  // Exactly one of these two is set; the other is null.
  std::string NodeConfig::*value;
  std::vector<std::string> NodeConfig::*list = nullptr;

  std::string Get(const NodeConfig& config) const {
    return value != nullptr ? config.*value : absl::StrJoin(config.*list, ",");
  }
  void Set(NodeConfig& config, const std::string& text) const {
    if (value != nullptr) {
      config.*value = text;
    } else {
      (config.*list).clear();
      for (absl::string_view part : absl::StrSplit(text, ',', absl::SkipWhitespace())) {
        (config.*list).emplace_back(absl::StripAsciiWhitespace(part));
      }
    }
  }
};

const std::vector<SettingInfo>& Settings() {
  static const auto* const settings = new std::vector<SettingInfo>{
      {"name", "TROUPE_NAME", "NAME", &NodeConfig::name},
      {"listen", "TROUPE_LISTEN", "HOST:PORT", &NodeConfig::listen},
      {"advertise", "TROUPE_ADVERTISE", "HOST:PORT", &NodeConfig::advertise},
      {"join", "TROUPE_JOIN", "HOST:PORT,...", nullptr, &NodeConfig::join},
      {"data-dir", "TROUPE_DATA_DIR", "DIR", &NodeConfig::data_dir},
      {"http", "TROUPE_HTTP", "HOST:PORT", &NodeConfig::http},
      {"log-level", "TROUPE_LOG_LEVEL", "LEVEL", &NodeConfig::log_level},
      {"log-format", "TROUPE_LOG_FORMAT", "json", &NodeConfig::log_format},
      {"stop-timeout", "TROUPE_STOP_TIMEOUT", "5s", &NodeConfig::stop_timeout},
      {"disk-reserve", "TROUPE_DISK_RESERVE", "5%", &NodeConfig::disk_reserve},
      {"snapshot-rate", "TROUPE_SNAPSHOT_RATE", "64MiB", &NodeConfig::snapshot_rate},
      {"zone", "TROUPE_ZONE", "NAME", &NodeConfig::zone},
      {"storage", "TROUPE_STORAGE", "off", &NodeConfig::storage},
      {"replace-after", "TROUPE_REPLACE_AFTER", "5m", &NodeConfig::replace_after},
      {"replicas", "TROUPE_REPLICAS", "3", &NodeConfig::replicas},
      {"shards", "TROUPE_SHARDS", "64", &NodeConfig::shards},
      {"bootstrap-expect", "TROUPE_BOOTSTRAP_EXPECT", "3", &NodeConfig::bootstrap_expect},
  };
  return *settings;
}

const std::vector<std::string> kLogLevels = {"debug", "info", "warning", "error"};

constexpr std::string_view kHelp =
    R"(Runs one Troupe node until SIGTERM or Ctrl-C. There is no authentication yet.
  troupe-node --name=n1                                                 bootstrap a cluster
  troupe-node --name=n2 --listen=127.0.0.1:7102 --join=127.0.0.1:7101   add a node to it
  troupe-node recover --help                                            after a loss of quorum

--name=NAME            1 to 63 characters from a-z 0-9 - _ . (default n1)
--listen=HOST:PORT     address for clients and peers; 0.0.0.0 for all (default 127.0.0.1:7101)
--advertise=HOST:PORT  address that peers connect to (default --listen, the hostname for 0.0.0.0)
--join=HOST:PORT,...   up to 16 seed nodes; without it, a node with no data bootstraps a cluster
--http=HOST:PORT       console, metrics and HTTP API, on loopback only, or off (default port + 200)
--data-dir=DIR         data directory, created if missing (default ./troupe-data/NAME)
--replace-copy         if the data is corrupt or lost, reinitialize the node from other replicas
--log-level=LEVEL      debug, info, warning or error (default info)
--log-format=FORMAT    text or json (default text); logs go to stderr, and SIGHUP reopens its file
--stop-timeout=TIME    time limit for a graceful shutdown, 1s to 10m (default 5s)
--disk-reserve=SIZE    reject writes that add data below this free space, e.g. 10GiB (default 5%)
--snapshot-rate=SIZE   limit on outgoing snapshot transfers, per second (default 64MiB)
--config=FILE          TOML file of at most 1 MiB, with flag names as keys: data-dir = "/srv/n1"
--print-config         print each setting and its source, then exit
--version, --help      print the version or this help, then exit
--help=cluster         more: --zone --storage --replace-after --replicas --shards --bootstrap-expect

Flags override environment variables (TROUPE_DATA_DIR for --data-dir), which override the file.
Exit codes: 0 clean shutdown; 1 failed to start, fatal error or shutdown timeout; 2 usage error.
)";

constexpr std::string_view kClusterHelp =
    R"(Flags of troupe-node for creating a cluster and placing its replicas. See --help for the others.

--zone=NAME            failure domain, such as a rack; a shard's replicas are spread over zones
--storage=on|off       off: serve clients and run actors, but hold no replicas; needs --join
--replace-after=TIME   rebuild a node's replicas elsewhere once it has been down for this long,
                       1s to 720h, or off (default 5m); give all nodes the same value

These apply only when the cluster is created:
--replicas=1|3|5       replicas of each shard (default 3); troupe rebalance --replicas changes it
--shards=N             number of shards, 1 to 1024 (default 64); it cannot be changed later
--bootstrap-expect=N   create one cluster from the N nodes in --join, started in any order

For example, run this on each of the hosts a, b and c, with its own name:
  troupe-node --name=a --listen=0.0.0.0:7101 --join=a:7101,b:7101,c:7101 --bootstrap-expect=3
)";

// A setting's value, its origin as --print-config tells it, and the name of its place in errors.
struct Setting {
  std::string value;
  std::string origin;
  std::string place;
};
using SettingMap = std::map<std::string, Setting>;

absl::Status Invalid(std::string message) { return absl::InvalidArgumentError(message); }

constexpr size_t kMaxShownBytes = 256;
std::string Quoted(const std::string& text) { return troupe::Quoted(text, kMaxShownBytes); }

// Ends an error: "; nearest: X", or all candidates when none is near.
std::string NearestHint(const std::string& word, const std::vector<std::string>& candidates, const std::string& quote) {
  std::string nearest = Nearest(word, candidates);
  if (!nearest.empty()) return absl::StrCat("; nearest: ", quote, nearest, quote);
  return absl::StrCat("; there are: ", absl::StrJoin(candidates, ", "));
}

std::vector<std::string> SettingNames() {
  std::vector<std::string> names;
  for (const SettingInfo& info : Settings()) names.push_back(info.name);
  return names;
}

std::vector<std::string> FlagNames() {
  std::vector<std::string> flags;
  for (const SettingInfo& info : Settings()) flags.push_back("--" + info.name);
  flags.insert(flags.end(), {"--replace-copy", "--config", "--print-config", "--version", "--help"});
  return flags;
}

struct Flags {
  ParsedConfig::Action action = ParsedConfig::Action::kRun;
  bool replace_copy = false;
  SettingMap settings;  // "config" is among them, too
};

// The placeholder that errors show for the flag's value; nullptr for a flag that takes none.
const char* ValueExample(const std::string& flag) {
  if (flag == "--config") return "FILE";
  for (const SettingInfo& info : Settings()) {
    if (flag == "--" + info.name) return info.example.c_str();
  }
  return nullptr;
}

absl::StatusOr<Flags> ParseFlags(const std::vector<std::string>& args) {
  const std::vector<std::string> known = FlagNames();
  Flags flags;
  for (size_t i = 0; i < args.size(); ++i) {
    const std::string& arg = args[i];
    if (!absl::StartsWith(arg, "-") || arg == "-" || arg == "--") {
      return Invalid(absl::StrCat(Quoted(arg), ": every argument of troupe-node is a flag; see --help"));
    }
    const size_t equals = arg.find('=');
    const std::string flag = arg.substr(0, equals);
    if (std::find(known.begin(), known.end(), flag) == known.end()) {
      return Invalid(absl::StrCat(Escaped(flag), ": no such flag", NearestHint(flag, known, "")));
    }
    const char* example = ValueExample(flag);
    if (example == nullptr) {
      if (equals != std::string::npos) return Invalid(absl::StrCat(flag, ": takes no value"));
      if (flag == "--replace-copy") {
        flags.replace_copy = true;
      } else {
        flags.action = ParsedConfig::Action::kPrintConfig;
      }
      continue;
    }
    std::string value;
    if (equals != std::string::npos) {
      value = arg.substr(equals + 1);
    } else if (i + 1 < args.size() && !absl::StartsWith(args[i + 1], "-")) {
      value = args[++i];
    }
    if (value.empty()) return Invalid(absl::StrCat(flag, ": needs a value: ", flag, "=", example));
    const auto [given, first] = flags.settings.emplace(flag.substr(2), Setting{value, "flag " + flag, flag});
    if (!first && flag == "--join") {
      absl::StrAppend(&given->second.value, ",", value);
    } else if (!first) {
      return Invalid(absl::StrCat(flag, ": given twice"));
    }
  }
  return flags;
}

absl::StatusOr<SettingMap> ParseFile(const std::string& path, const std::string& text) {
  const absl::StatusOr<std::vector<ConfigEntry>> entries = ParseConfigFile(path, text);
  if (!entries.ok()) return entries.status();
  SettingMap settings;
  const std::vector<std::string> known = SettingNames();
  for (const auto& [key, value, line, key_location, value_location] : *entries) {
    if (std::find(known.begin(), known.end(), key) == known.end()) {
      return Invalid(absl::StrCat(key_location, ": unknown key ", Quoted(key), NearestHint(key, known, "\"")));
    }
    if (!value.ok()) return Invalid(absl::StrCat(value_location, ": ", Quoted(key), " ", value.status().message()));
    settings[key] = {NormalizeValue(key, *value), absl::StrCat("file ", Harmless(path), ":", line),
                     absl::StrCat(value_location, ": ", key)};
  }
  return settings;
}

bool IsName(const std::string& name) {
  return !name.empty() && name.size() <= 63 && name[0] != '-' && name[0] != '_' && name[0] != '.' &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") == std::string::npos;
}

bool IsPercentage(const std::string& text) {
  int percent = 0;
  return absl::EndsWith(text, "%") && absl::SimpleAtoi(text.substr(0, text.size() - 1), &percent) && percent >= 1 &&
         percent <= 50;
}

absl::Status CheckJoin(const Setting& setting) {
  std::vector<std::string> addresses = absl::StrSplit(setting.value, ',');
  for (std::string& address : addresses) absl::StripAsciiWhitespace(&address);
  if (addresses.size() > NodeConfig::kMaxJoin) {
    return Invalid(absl::StrCat(setting.place, ": ", addresses.size(), " addresses are too many; give at most ",
                                NodeConfig::kMaxJoin));
  }
  for (const std::string& address : addresses) {
    if (IsHostPort(address, 1)) continue;
    return Invalid(absl::StrCat(setting.place, ": ", Quoted(address),
                                " is not HOST:PORT with a port from 1 to 65535, such as 127.0.0.1:7101"));
  }
  return absl::OkStatus();
}

bool IsNumberUpTo(const std::string& text, uint32_t max) {
  const std::optional<uint32_t> number = ParseCount(text);
  return number.has_value() && *number <= max;
}

// Returns what is wrong with the value of a setting from --help=cluster, or nothing.
std::optional<std::string> ClusterSettingError(const std::string& name, const std::string& value) {
  if (name == "storage" && value != "on" && value != "off") return "is neither on nor off";
  if (name == "replace-after" && !ParseReplaceAfter(value).has_value()) {
    return "is neither a duration from 1s to 720h nor off";
  }
  if (value.empty()) return std::nullopt;
  if (name == "zone" && !IsName(value)) {
    return "is not a zone name: 1 to 63 of a-z 0-9 - _ . with a letter or digit first";
  }
  if (name == "replicas" && value != "1" && value != "3" && value != "5") return "is not 1, 3 or 5";
  if (name == "shards" && !IsNumberUpTo(value, NodeConfig::kMaxShards)) {
    return absl::StrCat("is not a number from 1 to ", NodeConfig::kMaxShards);
  }
  if (name == "bootstrap-expect" && !IsNumberUpTo(value, NodeConfig::kMaxJoin)) {
    return absl::StrCat("is not a number from 1 to ", NodeConfig::kMaxJoin);
  }
  return std::nullopt;
}

absl::Status CheckCombination(const NodeConfig& config) {
  if (config.storage == "off" && config.join.empty()) {
    return Invalid("--storage=off needs --join: a node without replicas cannot bootstrap a cluster");
  }
  const std::optional<uint32_t> expected = ParseCount(config.bootstrap_expect);
  if (!expected.has_value()) return absl::OkStatus();
  if (config.storage == "off") {
    return Invalid("--storage=off cannot bootstrap a cluster: start this node without --bootstrap-expect");
  }
  std::set<std::string> addresses;
  for (const std::string& address : config.join) {
    if (addresses.insert(address).second) continue;
    return Invalid(absl::StrCat("--join lists ", Quoted(address), " twice; --bootstrap-expect needs each node once"));
  }
  if (addresses.size() == *expected) return absl::OkStatus();
  return Invalid(absl::StrCat("--bootstrap-expect=", *expected, " needs as many addresses in --join, which has ",
                              addresses.size(), "; list all of the cluster's first nodes, including this one"));
}

absl::Status Check(const std::string& name, const Setting& setting) {
  auto wrong = [&setting](const std::string& why) {
    return Invalid(absl::StrCat(setting.place, ": ", Quoted(setting.value), " ", why));
  };
  if (name == "name" && !IsName(setting.value)) {
    return wrong("is no name: 1 to 63 of a-z 0-9 - _ . with a letter or digit first");
  }
  if (const std::optional<std::string> error = ClusterSettingError(name, setting.value)) return wrong(*error);
  const bool left_to_us = setting.value.empty() && (name == "advertise" || name == "join" || name == "http");
  if (left_to_us) return absl::OkStatus();
  if ((name == "listen" || name == "advertise") && !IsHostPort(setting.value, 0)) {
    return wrong("is not HOST:PORT with a port from 0 to 65535, such as 127.0.0.1:7101 or [::1]:7101");
  }
  if (name == "advertise" && IsWildcard(HostOf(setting.value))) {
    return wrong("is no address that another node could call; name one of this machine's");
  }
  if (name == "join") return CheckJoin(setting);
  if (name == "http" && setting.value != "off") {
    if (!IsHostPort(setting.value, 0)) return wrong("is neither HOST:PORT nor off");
    if (!IsLoopback(HostOf(setting.value))) {
      return wrong(
          "is not on loopback, and there are no roles and no TLS yet that would keep others out; from another machine "
          "go through ssh -L 7301:127.0.0.1:7301 HOST");
    }
  }
  if (name == "log-format" && setting.value != "text" && setting.value != "json") {
    return wrong("is neither text nor json");
  }
  if (name == "data-dir" && setting.value.empty()) return wrong("is no directory");
  if (setting.value.find('\0') != std::string::npos) return wrong("contains a NUL character");
  absl::Duration stop_timeout;
  if (name == "stop-timeout" && (!absl::ParseDuration(setting.value, &stop_timeout) ||
                                 stop_timeout < absl::Seconds(1) || stop_timeout > absl::Minutes(10))) {
    return wrong("is no time from 1s to 10m");
  }
  if (name == "snapshot-rate" && !ParseSize(setting.value).has_value()) {
    return wrong("is no size, as in 64MiB or 50MB, of at least 1kB");
  }
  if (name == "disk-reserve" && !IsPercentage(setting.value) && !ParseSize(setting.value).has_value()) {
    return wrong("is no size, as in 10GiB, and no whole percentage of the disk from 1% to 50%");
  }
  if (name == "log-level" && std::find(kLogLevels.begin(), kLogLevels.end(), setting.value) == kLogLevels.end()) {
    const std::string nearest = Nearest(setting.value, kLogLevels);
    return wrong(absl::StrCat("is none of ", absl::StrJoin(kLogLevels, ", "),
                              nearest.empty() ? "" : absl::StrCat("; nearest: ", nearest)));
  }
  return absl::OkStatus();
}

std::optional<std::string> NonEmpty(const EnvironmentLookup& environment, const std::string& variable) {
  std::optional<std::string> value = environment(variable);
  if (value.has_value() && value->empty()) return std::nullopt;
  return value;
}

// The settings of the file that --config or TROUPE_CONFIG names; none without either.
absl::StatusOr<SettingMap> FromFile(const Flags& flags, const EnvironmentLookup& environment,
                                    const FileReader& read_file) {
  std::string path;
  std::string asked_by;
  if (auto flag = flags.settings.find("config"); flag != flags.settings.end()) {
    path = flag->second.value;
    asked_by = "--config";
  } else if (std::optional<std::string> value = NonEmpty(environment, "TROUPE_CONFIG"); value.has_value()) {
    path = *value;
    asked_by = "TROUPE_CONFIG";
  } else {
    return SettingMap();
  }
  absl::StatusOr<std::string> text = read_file(path);
  if (!text.ok()) {
    return Invalid(absl::StrCat(asked_by, ": cannot read ", Quoted(path), ": ", text.status().message()));
  }
  return ParseFile(path, *text);
}

}  // namespace

absl::StatusOr<ParsedConfig> ParseNodeConfig(const std::vector<std::string>& args, const EnvironmentLookup& environment,
                                             const FileReader& read_file) {
  ParsedConfig parsed;
  for (const std::string& arg : args) {
    if (arg == "--help" || arg == "-h") parsed.action = ParsedConfig::Action::kHelp;
    if (arg == "--help=cluster") parsed.action = ParsedConfig::Action::kClusterHelp;
    if (arg == "--version") parsed.action = ParsedConfig::Action::kVersion;
    if (parsed.action != ParsedConfig::Action::kRun) return parsed;
  }
  absl::StatusOr<Flags> flags = ParseFlags(args);
  if (!flags.ok()) return flags.status();
  absl::StatusOr<SettingMap> file = FromFile(*flags, environment, read_file);
  if (!file.ok()) return file.status();

  parsed.action = flags->action;
  parsed.empty_file = file->empty() && (flags->settings.contains("config") || NonEmpty(environment, "TROUPE_CONFIG"));
  parsed.config.replace_copy = flags->replace_copy;
  for (const SettingInfo& info : Settings()) {
    Setting setting{info.Get(parsed.config), "default", info.name};
    if (info.name == "data-dir") setting.value = "./troupe-data/" + parsed.config.name;  // which is set by now
    if (auto found = file->find(info.name); found != file->end()) {
      if (absl::Status status = Check(info.name, found->second); !status.ok()) return status;
      setting = found->second;
    }
    if (std::optional<std::string> value = NonEmpty(environment, info.variable); value.has_value()) {
      setting = {*value, "env " + info.variable, info.variable};
    }
    if (auto found = flags->settings.find(info.name); found != flags->settings.end()) setting = found->second;
    setting.value = NormalizeValue(info.name, setting.value);
    if (absl::Status status = Check(info.name, setting); !status.ok()) return status;
    info.Set(parsed.config, setting.value);
    parsed.origins[info.name] = setting.origin;
  }
  if (absl::Status status = CheckCombination(parsed.config); !status.ok()) return status;
  return parsed;
}

absl::StatusOr<ParsedConfig> CompleteNodeConfig(const NodeConfig& config) {
  std::vector<std::string> args;
  if (config.replace_copy) args.emplace_back("--replace-copy");
  for (const SettingInfo& info : Settings()) {
    const std::string value = info.Get(config);
    if (value != info.Get(NodeConfig())) args.push_back(absl::StrCat("--", info.name, "=", value));
  }
  return ParseNodeConfig(
      args, [](const std::string&) { return std::nullopt; }, ReadWholeFile);
}

std::vector<std::string> NodeFlags() { return FlagNames(); }

std::vector<SettingInForce> SettingsInForce(const ParsedConfig& parsed) {
  std::vector<SettingInForce> settings;
  for (const SettingInfo& info : Settings()) {
    settings.push_back({info.name, info.Get(parsed.config), parsed.origins.at(info.name)});
  }
  return settings;
}

std::string PrintNodeConfig(const ParsedConfig& parsed) {
  std::vector<std::pair<std::string, std::string>> lines;
  size_t width = 0;
  for (const auto& [name, value, origin] : SettingsInForce(parsed)) {
    lines.emplace_back(absl::StrCat(name, " = ", QuoteToml(value)), origin);
    width = std::max(width, lines.back().first.size());
  }
  std::string text;
  for (auto& [line, origin] : lines) {
    line.resize(width, ' ');
    absl::StrAppend(&text, line, "   # ", origin, "\n");
  }
  return text;
}

std::string AdvertisedAddress(const NodeConfig& config, const std::string& listening, const std::string& machine_name) {
  const std::string port = PortOf(config.advertise);
  const std::string host = HostOf(config.advertise.empty() ? listening : config.advertise);
  return absl::StrCat(IsWildcard(host) ? machine_name : host, ":",
                      port.empty() || std::stoi(port) == 0 ? PortOf(listening) : port);
}

absl::StatusOr<std::string> HttpAddress(const NodeConfig& config, const std::string& listening) {
  if (!config.http.empty()) return config.http == "off" ? "" : config.http;
  // A port that was chosen by chance has no neighbour that anybody would guess.
  const int asked = std::stoi(PortOf(config.listen));
  const int port = asked == 0 ? 0 : std::stoi(PortOf(listening)) + kHttpPortAfter;
  if (port <= 65535) return absl::StrCat("127.0.0.1:", port);
  return absl::OutOfRangeError(absl::StrCat("there is no port ", port));
}

std::vector<std::string> NodeVariables() {
  std::vector<std::string> variables = {"TROUPE_CONFIG"};
  for (const SettingInfo& info : Settings()) variables.push_back(info.variable);
  return variables;
}

std::string_view NodeHelp() { return kHelp; }

std::string_view NodeClusterHelp() { return kClusterHelp; }

std::optional<std::string> ProcessEnvironment(const std::string& name) {
  const char* value = std::getenv(name.c_str());
  if (value == nullptr) return std::nullopt;
  return value;
}

absl::StatusOr<std::string> ReadWholeFile(const std::string& path) { return ReadConfigFile(path, kConfigReadTimeout); }

}  // namespace troupe
