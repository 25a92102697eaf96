#include "server/config/node_config.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "server/config/config_file.h"
#include "server/config/config_limits.h"
#include "server/config/host_port.h"
#include "server/config/setting_checks.h"
#include "support/nearest.h"
#include "support/text.h"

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
      {"disk-reserve", "TROUPE_DISK_RESERVE", "auto", &NodeConfig::disk_reserve},
      {"snapshot-rate", "TROUPE_SNAPSHOT_RATE", "64MiB", &NodeConfig::snapshot_rate},
      {"zone", "TROUPE_ZONE", "NAME", &NodeConfig::zone},
      {"storage", "TROUPE_STORAGE", "off", &NodeConfig::storage},
      {"replace-after", "TROUPE_REPLACE_AFTER", "5m", &NodeConfig::replace_after},
      {"replicas", "TROUPE_REPLICAS", "3", &NodeConfig::replicas},
      {"shards", "TROUPE_SHARDS", "64", &NodeConfig::shards},
      {"bootstrap-expect", "TROUPE_BOOTSTRAP_EXPECT", "3", &NodeConfig::bootstrap_expect},
      {"tls-cert", "TROUPE_TLS_CERT", "FILE", &NodeConfig::tls_cert},
      {"tls-key", "TROUPE_TLS_KEY", "FILE", &NodeConfig::tls_key},
      {"tls-ca", "TROUPE_TLS_CA", "FILE", &NodeConfig::tls_ca},
      {"tls-mode", "TROUPE_TLS_MODE", "transitional", &NodeConfig::tls_mode},
      {"metrics-listen", "TROUPE_METRICS_LISTEN", "HOST:PORT", &NodeConfig::metrics_listen},
      {"threads", "TROUPE_THREADS", "4", &NodeConfig::threads},
      {"memory", "TROUPE_MEMORY", "2GiB", &NodeConfig::memory},
      {"websocket-origins", "TROUPE_WEBSOCKET_ORIGINS", "ORIGIN,...", nullptr, &NodeConfig::websocket_origins},
      {"otlp-endpoint", "TROUPE_OTLP_ENDPOINT", "http://HOST:PORT", &NodeConfig::otlp_endpoint},
      {"otlp-ca", "TROUPE_OTLP_CA", "FILE", &NodeConfig::otlp_ca},
      {"otlp-headers-file", "TROUPE_OTLP_HEADERS_FILE", "FILE", &NodeConfig::otlp_headers_file},
      {"trace-sample-ratio", "TROUPE_TRACE_SAMPLE_RATIO", "0.01", &NodeConfig::trace_sample_ratio},
      {"gossip-period", "TROUPE_GOSSIP_PERIOD", "500ms", &NodeConfig::gossip_period},
      {"suspect-timeout", "TROUPE_SUSPECT_TIMEOUT", "2s", &NodeConfig::suspect_timeout},
      {"pin-threads", "TROUPE_PIN_THREADS", "0-3,8", &NodeConfig::pin_threads},
      {"etcd-listen", "TROUPE_ETCD_LISTEN", "HOST:PORT", &NodeConfig::etcd_listen},
      {"peer-transport", "TROUPE_PEER_TRANSPORT", "tcp", &NodeConfig::peer_transport},
      {"keep-cluster", "TROUPE_KEEP_CLUSTER", "ID", &NodeConfig::keep_cluster},
      {"etcd-advertise", "TROUPE_ETCD_ADVERTISE", "HOST:PORT", &NodeConfig::etcd_advertise},
      {"etcd-tls-cert", "TROUPE_ETCD_TLS_CERT", "FILE", &NodeConfig::etcd_tls_cert},
      {"etcd-tls-key", "TROUPE_ETCD_TLS_KEY", "FILE", &NodeConfig::etcd_tls_key},
      {"etcd-tls-ca", "TROUPE_ETCD_TLS_CA", "FILE", &NodeConfig::etcd_tls_ca},
      {"etcd-client-cert-auth", "TROUPE_ETCD_CLIENT_CERT_AUTH", "on", &NodeConfig::etcd_client_cert_auth},
      {"http-tls-cert", "TROUPE_HTTP_TLS_CERT", "FILE", &NodeConfig::http_tls_cert},
      {"http-tls-key", "TROUPE_HTTP_TLS_KEY", "FILE", &NodeConfig::http_tls_key},
  };
  return *settings;
}

absl::Status Invalid(std::string message) { return absl::InvalidArgumentError(message); }

// Ends an error: "; nearest: X", or all candidates when none is near.
std::string NearestHint(const std::string& word, const std::vector<std::string>& candidates, const std::string& quote) {
  std::string nearest = Nearest(word, candidates);
  if (!nearest.empty()) return absl::StrCat("; nearest: ", quote, nearest, quote);
  return absl::StrCat("; expected one of: ", absl::StrJoin(candidates, ", "));
}

std::vector<std::string> SettingNames() {
  std::vector<std::string> names;
  for (const SettingInfo& info : Settings()) names.push_back(info.name);
  return names;
}

std::vector<std::string> FlagNames() {
  std::vector<std::string> flags;
  for (const SettingInfo& info : Settings()) flags.push_back("--" + info.name);
  flags.insert(flags.end(), {"--reinitialize", "--config", "--print-config", "--version", "--help"});
  return flags;
}

struct Flags {
  ParsedConfig::Action action = ParsedConfig::Action::kRun;
  bool replace_copy = false;
  GivenSettings settings;  // "config" is among them, too
};

// The placeholder that errors show for the flag's value; nullptr for a flag that takes none.
const char* ValueExample(const std::string& flag) {
  if (flag == "--config") return "FILE";
  for (const SettingInfo& info : Settings()) {
    if (flag == "--" + info.name) return info.example.c_str();
  }
  return nullptr;
}

// Comes before all other checks, whose errors quote arguments.
absl::Status RejectPemArguments(const std::vector<std::string>& args) {
  std::string flag = "an argument";
  for (const std::string& arg : args) {
    if (const std::string name = arg.substr(0, arg.find('=')); ValueExample(name) != nullptr) flag = name;
    if (absl::Status status = RejectPem(flag, arg); !status.ok()) return status;
    if (arg != flag) flag = "an argument";
  }
  return absl::OkStatus();
}

absl::StatusOr<Flags> ParseFlags(const std::vector<std::string>& args) {
  if (absl::Status status = RejectPemArguments(args); !status.ok()) return status;
  const std::vector<std::string> known = FlagNames();
  Flags flags;
  for (size_t i = 0; i < args.size(); ++i) {
    const std::string& arg = args[i];
    if (arg == "init") return Invalid("init comes before the flags: troupe-node init --FLAG...");
    if (!absl::StartsWith(arg, "-") || arg == "-" || arg == "--") {
      return Invalid(absl::StrCat(QuotedValue(arg), ": every argument of troupe-node is a flag; see --help"));
    }
    const size_t equals = arg.find('=');
    const std::string flag = arg.substr(0, equals);
    if (std::find(known.begin(), known.end(), flag) == known.end()) {
      return Invalid(absl::StrCat(Escaped(flag), ": no such flag", NearestHint(flag, known, "")));
    }
    const char* example = ValueExample(flag);
    if (example == nullptr) {
      if (equals != std::string::npos) return Invalid(absl::StrCat(flag, ": takes no value"));
      if (flag == "--reinitialize") {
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
    } else if (flag == "--pin-threads" || flag == "--etcd-client-cert-auth") {
      value = "on";
    }
    if (value.empty()) return Invalid(absl::StrCat(flag, ": needs a value: ", flag, "=", example));
    const auto [given, first] = flags.settings.emplace(flag.substr(2), GivenSetting{value, "flag " + flag, flag});
    if (!first && flag == "--join") {
      absl::StrAppend(&given->second.value, ",", value);
    } else if (!first) {
      return Invalid(absl::StrCat(flag, ": given twice"));
    }
  }
  return flags;
}

absl::StatusOr<GivenSettings> ParseFile(const std::string& path, const std::string& text) {
  const absl::StatusOr<std::vector<ConfigEntry>> entries = ParseConfigFile(path, text);
  if (!entries.ok()) return entries.status();
  GivenSettings settings;
  const std::vector<std::string> known = SettingNames();
  for (const auto& [key, value, line, key_location, value_location] : *entries) {
    if (std::find(known.begin(), known.end(), key) == known.end()) {
      return Invalid(absl::StrCat(key_location, ": unknown key ", QuotedValue(key), NearestHint(key, known, "\"")));
    }
    if (!value.ok()) {
      return Invalid(absl::StrCat(value_location, ": ", QuotedValue(key), " ", value.status().message()));
    }
    settings[key] = {NormalizeValue(key, *value), absl::StrCat("file ", Harmless(path), ":", line),
                     absl::StrCat(value_location, ": ", key)};
  }
  return settings;
}

std::optional<std::string> NonEmpty(const EnvironmentLookup& environment, const std::string& variable) {
  std::optional<std::string> value = environment(variable);
  if (value.has_value() && value->empty()) return std::nullopt;
  return value;
}

// The settings of the file that --config or TROUPE_CONFIG names; none without either.
absl::StatusOr<GivenSettings> FromFile(const Flags& flags, const EnvironmentLookup& environment,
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
    return GivenSettings();
  }
  if (absl::Status status = RejectPem(asked_by, path); !status.ok()) return status;
  absl::StatusOr<std::string> text = read_file(path);
  if (!text.ok()) {
    return Invalid(absl::StrCat(asked_by, ": cannot read ", QuotedValue(path), ": ", text.status().message()));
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
    if (arg == "--help=security") parsed.action = ParsedConfig::Action::kSecurityHelp;
    if (arg == "--help=tracing") parsed.action = ParsedConfig::Action::kTracingHelp;
    if (arg == "--help=tuning") parsed.action = ParsedConfig::Action::kTuningHelp;
    if (arg == "--version") parsed.action = ParsedConfig::Action::kVersion;
    if (parsed.action != ParsedConfig::Action::kRun) return parsed;
  }
  absl::StatusOr<Flags> flags = ParseFlags(args);
  if (!flags.ok()) return flags.status();
  absl::StatusOr<GivenSettings> file = FromFile(*flags, environment, read_file);
  if (!file.ok()) return file.status();

  parsed.action = flags->action;
  parsed.empty_file = file->empty() && (flags->settings.contains("config") || NonEmpty(environment, "TROUPE_CONFIG"));
  parsed.config.replace_copy = flags->replace_copy;
  GivenSettings in_force;
  for (const SettingInfo& info : Settings()) {
    GivenSetting setting{info.Get(parsed.config), "default", info.name};
    if (info.name == "data-dir") setting.value = "./troupe-data/" + parsed.config.name;  // which is set by now
    if (auto found = file->find(info.name); found != file->end()) {
      if (absl::Status status = CheckSetting(info.name, found->second); !status.ok()) return status;
      setting = found->second;
    }
    if (std::optional<std::string> value = NonEmpty(environment, info.variable); value.has_value()) {
      setting = {*value, "env " + info.variable, info.variable};
    }
    if (auto found = flags->settings.find(info.name); found != flags->settings.end()) setting = found->second;
    setting.value = NormalizeValue(info.name, setting.value);
    if (absl::Status status = CheckSetting(info.name, setting); !status.ok()) return status;
    info.Set(parsed.config, setting.value);
    parsed.origins[info.name] = setting.origin;
    in_force[info.name] = std::move(setting);
  }
  if (absl::Status status = CheckCombination(parsed.config, in_force); !status.ok()) return status;
  // A node that has run before may be a member already, and the --join of a member changes with its cluster. If that
  // node turns out to be new, NodeRuntime::Elect repeats the check. Without --join, it would bootstrap unelected.
  const absl::Status listed = CheckBootstrapList(parsed.config);
  if (!listed.ok() && (parsed.config.join.empty() || !read_file(parsed.config.data_dir + "/NODE").ok())) return listed;
  return parsed;
}

absl::StatusOr<ParsedConfig> CompleteNodeConfig(const NodeConfig& config) {
  std::vector<std::string> args;
  if (config.replace_copy) args.emplace_back("--reinitialize");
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

std::string AdvertisedEtcdAddress(const NodeConfig& config, const std::string& listening,
                                  const std::string& advertised) {
  if (!config.etcd_advertise.empty()) return config.etcd_advertise;
  const std::string host = HostOf(config.etcd_listen);
  return absl::StrCat(IsWildcard(host) || host == HostOf(config.listen) ? HostOf(advertised) : host, ":",
                      PortOf(listening));
}

absl::StatusOr<std::string> HttpAddress(const NodeConfig& config, const std::string& listening) {
  if (!config.http.empty()) return config.http == "off" ? "" : config.http;
  // A port that was chosen by chance has no neighbour that anybody would guess.
  const int asked = std::stoi(PortOf(config.listen));
  const int port = asked == 0 ? 0 : std::stoi(PortOf(listening)) + kHttpPortAfter;
  if (port <= 65535) return absl::StrCat("127.0.0.1:", port);
  return absl::OutOfRangeError(absl::StrCat("there is no port ", port));
}

TlsMode TlsModeOf(const NodeConfig& config) {
  if (config.tls_cert.empty()) return TlsMode::kOff;
  return config.tls_mode == "transitional" ? TlsMode::kTransitional : TlsMode::kRequired;
}

bool TlsIsTurnedOff(const NodeConfig& config) { return config.tls_mode == "off"; }

bool ListensOnLoopback(const NodeConfig& config) { return IsLoopback(HostOf(config.listen)); }

bool ExposesEtcdApi(const NodeConfig& config) {
  return !config.etcd_listen.empty() && !IsLoopback(HostOf(config.etcd_listen));
}

bool ServesOnlyLoopback(const NodeConfig& config) {
  const bool exposes_http = !config.http.empty() && config.http != "off" && !IsLoopback(HostOf(config.http));
  return ListensOnLoopback(config) && !ExposesEtcdApi(config) && !exposes_http;
}

std::vector<std::string> NodeVariables() {
  std::vector<std::string> variables = {"TROUPE_CONFIG"};
  for (const SettingInfo& info : Settings()) variables.push_back(info.variable);
  return variables;
}

std::optional<std::string> ProcessEnvironment(const std::string& name) {
  const char* value = std::getenv(name.c_str());
  if (value == nullptr) return std::nullopt;
  return value;
}

absl::StatusOr<std::string> ReadWholeFile(const std::string& path) { return ReadConfigFile(path, kConfigReadTimeout); }

}  // namespace troupe
