#include "bench/harness/bench_flags.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "support/nearest.h"
#include "support/text.h"

namespace troupe::bench {
namespace {

bool IsHostAndPort(const std::string& text) {
  const size_t colon = text.rfind(':');
  int port = 0;
  return colon != std::string::npos && colon > 0 && absl::SimpleAtoi(text.substr(colon + 1), &port) && port >= 1 &&
         port <= 65535;
}

}  // namespace

absl::Status Unknown(const std::string& what, const std::string& word, const std::vector<std::string>& known) {
  const std::string nearest = Nearest(word, known);
  return absl::InvalidArgumentError(
      absl::StrCat("no such ", what, ": ", Quoted(word), "; ",
                   nearest.empty() ? absl::StrCat("there is: ", absl::StrJoin(known, " ")) : "nearest: " + nearest));
}

BenchFlag SwitchFlag(const std::string& name, bool& on) {
  return {name, "", [&on](const std::string&) { return on = true; }};
}

BenchFlag PathFlag(const std::string& name, std::string& path, const std::string& must_be) {
  return {name, must_be, [&path](const std::string& value) { return !path.assign(value).empty(); }};
}

std::string BenchArguments::CredentialFlag() const {
  for (const std::string& flag : flags) {
    if (flag.starts_with("--tls-") || flag == "--token-file") return flag;
  }
  return "";
}

absl::StatusOr<BenchArguments> ParseFlags(const std::vector<std::string>& args, std::vector<BenchFlag> flags,
                                          CommonBenchFlags& common) {
  const auto set_endpoint = [&](const std::string& value) { return IsHostAndPort(common.endpoint.assign(value)); };
  flags.insert(flags.end(), {{"--endpoint", "HOST:PORT, such as 127.0.0.1:7101", set_endpoint},
                             PathFlag("--tls-ca", common.credentials.tls_ca),
                             PathFlag("--tls-cert", common.credentials.tls_cert),
                             PathFlag("--tls-key", common.credentials.tls_key),
                             PathFlag("--token-file", common.credentials.token_file),
                             SwitchFlag("--json", common.json),
                             SwitchFlag("--help", common.help)});
  std::vector<std::string> names(flags.size());
  std::ranges::transform(flags, names.begin(), &BenchFlag::name);
  BenchArguments given;
  for (size_t i = 0; i < args.size(); ++i) {
    if (!args[i].starts_with('-')) {
      given.words.push_back(args[i]);
      continue;
    }
    const size_t equals = args[i].find('=');
    const std::string name = args[i] == "-h" ? "--help" : args[i].substr(0, equals);
    const auto flag = std::ranges::find(flags, name, &BenchFlag::name);
    if (flag == flags.end()) return Unknown("flag", name, names);
    std::string value;
    if (equals != std::string::npos) {
      if (flag->must_be.empty()) return absl::InvalidArgumentError(name + " takes no value");
      value = args[i].substr(equals + 1);
    } else if (!flag->must_be.empty()) {
      if (++i == args.size()) return absl::InvalidArgumentError(name + " needs a value");
      value = args[i];
    }
    if (!flag->set(value)) {
      return absl::InvalidArgumentError(absl::StrCat(name, "=", Escaped(value), ": must be ", flag->must_be));
    }
    given.flags.insert(name);
  }
  return given;
}

}  // namespace troupe::bench
