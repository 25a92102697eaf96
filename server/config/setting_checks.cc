#include "server/config/setting_checks.h"

#include <algorithm>
#include <optional>
#include <set>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "actor/executor/cpu_list.h"
#include "server/config/host_port.h"
#include "support/nearest.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr size_t kMaxShownBytes = 256;
const std::vector<std::string> kLogLevels = {"debug", "info", "warning", "error"};
const std::vector<std::string> kTlsFiles = {"tls-cert", "tls-key", "tls-ca"};

bool IsName(const std::string& name) {
  return !name.empty() && name.size() <= 63 && name[0] != '-' && name[0] != '_' && name[0] != '.' &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") == std::string::npos;
}

bool IsPercentage(const std::string& text) {
  int percent = 0;
  return absl::EndsWith(text, "%") && absl::SimpleAtoi(text.substr(0, text.size() - 1), &percent) && percent >= 1 &&
         percent <= 50;
}

absl::Status CheckJoin(const GivenSetting& setting) {
  std::vector<std::string> addresses = absl::StrSplit(setting.value, ',');
  for (std::string& address : addresses) absl::StripAsciiWhitespace(&address);
  if (addresses.size() > NodeConfig::kMaxJoin) {
    return absl::InvalidArgumentError(absl::StrCat(setting.place, ": ", addresses.size(),
                                                   " addresses are too many; give at most ", NodeConfig::kMaxJoin));
  }
  for (const std::string& address : addresses) {
    if (IsHostPort(address, 1)) continue;
    return absl::InvalidArgumentError(
        absl::StrCat(setting.place, ": ", QuotedValue(address),
                     " is not HOST:PORT with a port from 1 to 65535, such as 127.0.0.1:7101"));
  }
  return absl::OkStatus();
}

// Whether a browser could send this as its Origin header.
bool IsOrigin(const std::string& text) {
  const size_t separator = text.find("://");
  if (separator == 0 || text.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789+-.") != separator) return false;
  if (separator == std::string::npos) return false;
  const std::string host = text.substr(separator + 3);
  const bool default_port = (text.starts_with("http://") && host.ends_with(":80")) ||
                            (text.starts_with("https://") && host.ends_with(":443"));
  return !default_port && (IsHostPort(host, 1) || IsHostPort(host + ":1", 1));
}

absl::Status CheckOrigins(const GivenSetting& setting) {
  if (setting.value.empty() || setting.value == "*") return absl::OkStatus();
  for (const absl::string_view part : absl::StrSplit(setting.value, ',')) {
    const std::string origin(absl::StripAsciiWhitespace(part));
    if (IsOrigin(origin)) continue;
    return absl::InvalidArgumentError(
        absl::StrCat(setting.place, ": ", QuotedValue(origin),
                     " is not an origin such as https://app.example.com or http://localhost:3000, without a path, a "
                     "wildcard or the default port; * alone allows all origins"));
  }
  return absl::OkStatus();
}

// The error leaves the value out, because a URL may contain a password or a key.
absl::Status CheckOtlpEndpoint(const GivenSetting& setting) {
  absl::string_view address = setting.value;
  if (address.empty()) return absl::OkStatus();
  const bool has_scheme = absl::ConsumePrefix(&address, "http://") || absl::ConsumePrefix(&address, "https://");
  if (has_scheme && IsHostPort(std::string(address), 1)) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      setting.place,
      ": must be http://HOST:PORT or https://HOST:PORT of an OTLP/gRPC collector, usually on port 4317, without a "
      "path; credentials belong in --otlp-headers-file"));
}

absl::Status CheckOtlpCombination(const NodeConfig& config, const GivenSettings& settings) {
  if (!config.otlp_ca.empty() && !config.otlp_endpoint.starts_with("https://")) {
    return absl::InvalidArgumentError(settings.at("otlp-ca").place + ": needs an --otlp-endpoint with https://");
  }
  if (!config.otlp_headers_file.empty() && config.otlp_endpoint.empty()) {
    return absl::InvalidArgumentError(settings.at("otlp-headers-file").place + ": needs --otlp-endpoint");
  }
  return absl::OkStatus();
}

bool IsNumberUpTo(const std::string& text, uint32_t max) {
  const std::optional<uint32_t> number = ParseCount(text);
  return number.has_value() && *number <= max;
}

// Returns what is wrong with the value of a setting from --help=cluster, or nothing.
std::optional<std::string> ClusterSettingError(const std::string& name, const std::string& value) {
  const bool is_switch = name == "storage" || name == "etcd-client-cert-auth";
  if (is_switch && value != "on" && value != "off") return "is neither on nor off";
  if (name == "replace-after" && !ParseReplaceAfter(value).has_value()) {
    return "is neither a duration from 1s to 720h nor off";
  }
  if (name == "gossip-period" && !ParseGossipPeriod(value).has_value()) return "is not a duration from 100ms to 10s";
  if (value.empty()) return std::nullopt;
  if (name == "keep-cluster" &&
      (value.size() != 32 || value.find_first_not_of("0123456789abcdef") != std::string::npos)) {
    return "is not a cluster ID of 32 hex digits, as `troupe status` prints it";
  }
  if (name == "suspect-timeout" && !ParseSuspectTimeout(value).has_value()) {
    return "is not a duration from 200ms to 10m";
  }
  if (name == "zone" && !IsName(value)) {
    return "is not a valid zone name: use 1 to 63 characters from a-z 0-9 - _ . and start with a letter or digit";
  }
  if (name == "replicas" && value != "1" && value != "3" && value != "5") return "is not 1, 3 or 5";
  if (name == "shards" && value != "auto" && !IsNumberUpTo(value, NodeConfig::kMaxShards)) {
    return absl::StrCat("is not a number from 1 to ", NodeConfig::kMaxShards, ", or auto");
  }
  if (name == "bootstrap-expect" && !IsNumberUpTo(value, NodeConfig::kMaxJoin)) {
    return absl::StrCat("is not a number from 1 to ", NodeConfig::kMaxJoin);
  }
  return std::nullopt;
}

absl::Status CheckClusterCombination(const NodeConfig& config) {
  if (config.storage == "off" && config.join.empty()) {
    return absl::InvalidArgumentError("--storage=off needs --join: a node without replicas cannot bootstrap a cluster");
  }
  if (config.storage == "off" && !config.bootstrap_expect.empty()) {
    return absl::InvalidArgumentError(
        "--storage=off cannot bootstrap a cluster: start this node without --bootstrap-expect");
  }
  return absl::OkStatus();
}

// A suspect needs one period to hear of the suspicion, and another for its answer to spread.
absl::Status CheckGossipCombination(const NodeConfig& config, const GivenSetting& suspect_timeout) {
  const std::optional<absl::Duration> period = ParseGossipPeriod(config.gossip_period);
  const std::optional<absl::Duration> timeout = ParseSuspectTimeout(config.suspect_timeout);
  if (!period.has_value() || !timeout.has_value() || *timeout >= 2 * *period) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(suspect_timeout.place, ": ", QuotedValue(suspect_timeout.value),
                                                 " is less than twice --gossip-period=", config.gossip_period,
                                                 ", so a live node could not answer in time; give at least ",
                                                 absl::FormatDuration(2 * *period), ", or a shorter period"));
}

std::optional<std::string> PinThreadsError(const std::string& value) {
  if (value == "on" || value == "off") return std::nullopt;
  if (value == "0" || value == "1") {
    return absl::StrCat("is ambiguous: write on or off, or ", value, "-", value, " for that one CPU");
  }
  const absl::Status listed = ParseCpuList(value).status();
  if (listed.ok()) return std::nullopt;
  return absl::StrCat("is not on, off or a list of CPUs such as 0-3,8: ", listed.message());
}

// Returns what is wrong with the value of an optional setting for TLS, metrics or resources, or nothing.
std::optional<std::string> ProductionSettingError(const std::string& name, const std::string& value) {
  if (name == "pin-threads") return PinThreadsError(value);
  if (name == "peer-transport" && value != "grpc" && value != "tcp") return "is neither grpc nor tcp";
  if (value.empty()) return std::nullopt;
  if (name == "tls-mode" && value != "required" && value != "transitional" && value != "off") {
    return "must be required, transitional or off";
  }
  if (name == "metrics-listen" && !IsHostPort(value, 0)) return "is neither HOST:PORT, such as 0.0.0.0:7401, nor off";
  if (name == "etcd-listen" && !IsHostPort(value, 0)) return "is neither HOST:PORT, such as 127.0.0.1:2379, nor off";
  if (name == "etcd-advertise" && (!IsHostPort(value, 1) || IsWildcard(HostOf(value)))) {
    return "is not a HOST:PORT that clients can connect to, such as db1.example.com:2379";
  }
  if (name == "threads" && !IsNumberUpTo(value, NodeConfig::kMaxThreads)) {
    return absl::StrCat("is not a number from 1 to ", NodeConfig::kMaxThreads);
  }
  if (name == "memory" && ParseSize(value).value_or(0) < NodeConfig::kMinMemory) {
    return absl::StrCat("is not a size of at least ", NodeConfig::kMinMemory >> 20, "MiB with a unit, such as 2GiB");
  }
  return std::nullopt;
}

// Whether this looks like PEM text without its first and last line: DER in base64, which starts with an M.
bool IsPemBody(const std::string& value) {
  constexpr size_t kShortestKey = 64;
  return value.size() >= kShortestKey && value.starts_with('M') && std::ranges::all_of(value, [](char c) {
           return absl::ascii_isalnum(c) || absl::ascii_isspace(c) || c == '+' || c == '/' || c == '=';
         });
}

absl::Status PemError(const std::string& place) {
  return absl::InvalidArgumentError(
      place + ": contains PEM text, which is not shown here; save it in a file, and give the file's path");
}

absl::Status CheckTlsCombination(const GivenSettings& settings) {
  const GivenSetting* given = nullptr;
  std::vector<std::string> missing;
  for (const std::string& name : kTlsFiles) {
    const GivenSetting& file = settings.at(name);
    if (file.value.empty()) missing.push_back("--" + name);
    if (!file.value.empty() && given == nullptr) given = &file;
  }
  const GivenSetting& mode = settings.at("tls-mode");
  if (mode.value == "off") {
    if (given == nullptr) return absl::OkStatus();
    // Neither setting may win: a forgotten "off" would leave a node with certificates open.
    return absl::InvalidArgumentError(absl::StrCat(mode.place, ": off contradicts ", given->place,
                                                   "; remove the mode to use TLS, or the TLS files to run without it"));
  }
  if (given == nullptr && !mode.value.empty()) given = &mode;
  if (given == nullptr || missing.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(given->place, ": TLS also needs ", absl::StrJoin(missing, " and "),
                                                 given->origin.starts_with("env ")
                                                     ? "; if the variable is meant for the CLI, unset it for the node"
                                                     : "; see --help=security"));
}

absl::Status CheckListenExposure(const NodeConfig& config, const GivenSetting& listen) {
  if (ListensOnLoopback(config) || TlsModeOf(config) != TlsMode::kOff || TlsIsTurnedOff(config)) {
    return absl::OkStatus();
  }
  const std::string host = HostOf(config.advertise.empty() ? config.listen : config.advertise);
  const std::string certified = IsWildcard(host) ? "$(hostname)" : absl::StrReplaceAll(host, {{"[", ""}, {"]", ""}});
  const std::string files = "certs/" + config.name;
  const std::string directory = config.data_dir.empty() ? "" : " --data-dir=" + AsWord(config.data_dir);
  const std::string flags = absl::StrCat(" --name=", config.name, directory, " --listen=", AsWord(config.listen),
                                         " --tls-ca=certs/ca.crt --tls-cert=", files, ".crt --tls-key=", files, ".key");
  // Beyond loopback, a node that joins nobody creates no cluster by itself.
  const bool may_need_init = config.join.empty();
  return absl::InvalidArgumentError(absl::StrCat(
      listen.place, ": ", QuotedValue(listen.value),
      " is not on loopback, and without TLS anyone who reaches it has full access",
      "\n  create certificates, and add them to the node's other settings (see --help=security):",
      "\n    troupe certs certs ", config.name, " --host=", certified,  //
      may_need_init ? absl::StrCat("\n  if the node has never run, create its cluster:\n    troupe-node init", flags)
                    : "",
      "\n  start the node:\n    troupe-node", flags,
      "\n  or add --tls-mode=off, if you trust the network or this node's cluster already runs without TLS",
      may_need_init ? ";\n  a node that has never run then needs `troupe-node init` first too, with the same flags"
                    : ""));
}

absl::Status CheckHttpExposure(const NodeConfig& config, const GivenSetting& http) {
  if (config.http.empty() || config.http == "off" || IsLoopback(HostOf(config.http))) return absl::OkStatus();
  if (TlsModeOf(config) == TlsMode::kRequired) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      http.place, ": ", QuotedValue(http.value),
      " is not on loopback, and anyone could use it unless TLS is required (see --help=security); to expose only "
      "metrics and probes, use --metrics-listen"));
}

// An explicit --etcd-listen=off turns the port off for one start, whatever else is configured.
absl::Status CheckEtcdCombination(const GivenSettings& settings) {
  if (settings.at("etcd-listen").origin != "default") return absl::OkStatus();
  for (const char* name : {"etcd-advertise", "etcd-tls-cert"}) {
    const GivenSetting& setting = settings.at(name);
    if (setting.value.empty()) continue;
    return absl::InvalidArgumentError(setting.place + ": also needs --etcd-listen, which opens the port");
  }
  return absl::OkStatus();
}

absl::Status CheckPortTlsCombination(const GivenSettings& settings) {
  constexpr std::pair<const char*, const char*> kNeeds[] = {{"etcd-tls-cert", "etcd-tls-key"},
                                                            {"etcd-tls-key", "etcd-tls-cert"},
                                                            {"etcd-tls-ca", "etcd-tls-cert"},
                                                            {"http-tls-cert", "http-tls-key"},
                                                            {"http-tls-key", "http-tls-cert"}};
  for (const auto& [name, needed] : kNeeds) {
    if (settings.at(name).value.empty() || !settings.at(needed).value.empty()) continue;
    return absl::InvalidArgumentError(
        absl::StrCat(settings.at(name).place, ": also needs --", needed, "; see --help=security"));
  }
  if (const GivenSetting& logins = settings.at("etcd-client-cert-auth");
      logins.value == "on" && settings.at("etcd-tls-ca").value.empty()) {
    return absl::InvalidArgumentError(logins.place + ": also needs --etcd-tls-ca; see --help=security");
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status CheckSetting(const std::string& name, const GivenSetting& setting) {
  if (absl::Status status = RejectPem(setting.place, setting.value); !status.ok()) return status;
  if (absl::StrContains(name, "tls-") && IsPemBody(setting.value)) return PemError(setting.place);
  auto wrong = [&setting](const std::string& why) {
    return absl::InvalidArgumentError(absl::StrCat(setting.place, ": ", QuotedValue(setting.value), " ", why));
  };
  if (name == "name" && !IsName(setting.value)) {
    return wrong(
        "is not a valid node name: use 1 to 63 characters from a-z 0-9 - _ . and start with a letter or digit");
  }
  if (const std::optional<std::string> error = ClusterSettingError(name, setting.value)) return wrong(*error);
  if (const std::optional<std::string> error = ProductionSettingError(name, setting.value)) return wrong(*error);
  const bool left_to_us = setting.value.empty() && (name == "advertise" || name == "join" || name == "http");
  if (left_to_us) return absl::OkStatus();
  if ((name == "listen" || name == "advertise") && !IsHostPort(setting.value, 0)) {
    return wrong("is not HOST:PORT with a port from 0 to 65535, such as 127.0.0.1:7101 or [::1]:7101");
  }
  if (name == "advertise" && IsWildcard(HostOf(setting.value))) {
    return wrong("is not an address that other nodes can connect to; give a name or IP address of this machine");
  }
  if (name == "join") return CheckJoin(setting);
  if (name == "websocket-origins") return CheckOrigins(setting);
  if (name == "otlp-endpoint") return CheckOtlpEndpoint(setting);
  if (name == "trace-sample-ratio" && !ParseRatio(setting.value).has_value()) {
    return wrong("is not a number from 0 to 1, such as 0.01");
  }
  if (name == "http" && setting.value != "off" && !IsHostPort(setting.value, 0)) {
    return wrong("is neither HOST:PORT nor off");
  }
  if (name == "log-format" && setting.value != "text" && setting.value != "json") {
    return wrong("is neither text nor json");
  }
  if (name == "data-dir" && setting.value.empty()) return wrong("is empty; give the path of a directory");
  if (name == "data-dir" && setting.value.find("://") != std::string::npos)
    return wrong("is a URL; give a local directory");
  if (setting.value.find('\0') != std::string::npos) return wrong("contains a NUL character");
  absl::Duration stop_timeout;
  if (name == "stop-timeout" && (!absl::ParseDuration(setting.value, &stop_timeout) ||
                                 stop_timeout < absl::Seconds(1) || stop_timeout > absl::Minutes(10))) {
    return wrong("must be a duration from 1s to 10m");
  }
  if (name == "snapshot-rate" && !ParseSize(setting.value).has_value()) {
    return wrong("must be a size of at least 1kB, such as 64MiB or 50MB");
  }
  if (name == "disk-reserve" && setting.value != "auto" && !IsPercentage(setting.value) &&
      !ParseSize(setting.value).has_value()) {
    return wrong("must be auto, a size such as 10GiB, or a whole percentage of the disk from 1% to 50%");
  }
  if (name == "log-level" && std::find(kLogLevels.begin(), kLogLevels.end(), setting.value) == kLogLevels.end()) {
    const std::string nearest = Nearest(setting.value, kLogLevels);
    return wrong(absl::StrCat("must be one of ", absl::StrJoin(kLogLevels, ", "),
                              nearest.empty() ? "" : absl::StrCat("; nearest: ", nearest)));
  }
  return absl::OkStatus();
}

absl::Status CheckBootstrapList(const NodeConfig& config) {
  const std::optional<uint32_t> expected = ParseCount(config.bootstrap_expect);
  if (!expected.has_value()) return absl::OkStatus();
  std::set<std::string> addresses;
  for (const std::string& address : config.join) {
    if (addresses.insert(address).second) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("--join lists ", QuotedValue(address), " twice; --bootstrap-expect needs each node once"));
  }
  if (addresses.size() == *expected) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("--bootstrap-expect=", *expected,
                                                 " needs as many addresses in --join, which has ", addresses.size(),
                                                 "; list all of the cluster's first nodes, including this one"));
}

absl::Status CheckCombination(const NodeConfig& config, const GivenSettings& settings) {
  absl::Status status = CheckTlsCombination(settings);
  status.Update(CheckHttpExposure(config, settings.at("http")));
  status.Update(CheckClusterCombination(config));
  status.Update(CheckGossipCombination(config, settings.at("suspect-timeout")));
  status.Update(CheckEtcdCombination(settings));
  status.Update(CheckPortTlsCombination(settings));
  status.Update(CheckOtlpCombination(config, settings));
  status.Update(CheckListenExposure(config, settings.at("listen")));
  return status;
}

absl::Status RejectPem(const std::string& place, const std::string& value) {
  // A Kubernetes secret shows "-----BEGIN" in this form.
  const bool pem = absl::StrContains(value, "-----BEGIN") || absl::StrContains(value, "LS0tLS1CRUdJT");
  return pem ? PemError(place) : absl::OkStatus();
}

std::string QuotedValue(const std::string& value) { return Quoted(value, kMaxShownBytes); }

}  // namespace troupe
