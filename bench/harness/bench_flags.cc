#include "bench/harness/bench_flags.h"

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "support/nearest.h"

namespace troupe::bench {

std::string Quoted(const std::string& text) { return absl::StrCat("\"", absl::Utf8SafeCEscape(text), "\""); }

absl::Status Unknown(const std::string& what, const std::string& word, const std::vector<std::string>& known) {
  const std::string nearest = Nearest(word, known);
  return absl::InvalidArgumentError(
      absl::StrCat("no such ", what, ": ", Quoted(word), "; ",
                   nearest.empty() ? absl::StrCat("there is: ", absl::StrJoin(known, " ")) : "nearest: " + nearest));
}

absl::Status WrongValue(const std::string& flag, const std::string& value, const std::string& right) {
  return absl::InvalidArgumentError(absl::StrCat(flag, "=", absl::Utf8SafeCEscape(value), ": must be ", right));
}

absl::StatusOr<std::string> TakeValue(const std::vector<std::string>& args, size_t& i) {
  if (const size_t equals = args[i].find('='); equals != std::string::npos) return args[i].substr(equals + 1);
  if (i + 1 == args.size()) return absl::InvalidArgumentError(absl::StrCat(args[i], " needs a value"));
  return args[++i];
}

absl::Status SetNumber(const std::string& flag, const std::string& value, int least, int most, int& number) {
  if (absl::SimpleAtoi(value, &number) && number >= least && number <= most) return absl::OkStatus();
  return WrongValue(flag, value, absl::StrCat("a whole number from ", least, " to ", most));
}

absl::Status SetEndpoint(const std::string& value, std::string& endpoint) {
  const size_t colon = value.rfind(':');
  int port = 0;
  if (colon == std::string::npos || colon == 0 || !absl::SimpleAtoi(value.substr(colon + 1), &port) || port < 1 ||
      port > 65535) {
    return WrongValue("--endpoint", value, "HOST:PORT, such as 127.0.0.1:7101");
  }
  endpoint = value;
  return absl::OkStatus();
}

absl::Status SetPath(const std::string& flag, const std::string& value, std::string& path) {
  path = value;
  return value.empty() ? WrongValue(flag, value, "the path of a file") : absl::OkStatus();
}

}  // namespace troupe::bench
