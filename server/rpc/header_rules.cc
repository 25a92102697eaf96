#include "server/rpc/header_rules.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"

namespace troupe {
namespace {

constexpr std::string_view kConnectionHeaders[] = {"connection", "keep-alive", "proxy-connection", "transfer-encoding",
                                                   "upgrade"};

bool Passes(int (*check)(const uint8_t*, size_t), std::string_view text) {
  return check(reinterpret_cast<const uint8_t*>(text.data()), text.size()) != 0;
}

}  // namespace

bool HeaderRules::Accept(std::string_view name, std::string_view value) {
  if (!Passes(nghttp2_check_header_name, name) || !Passes(nghttp2_check_header_value, value)) return false;
  if (name.starts_with(':')) return !has_regular_header_ && AcceptPseudoHeader(name, value);
  has_regular_header_ = true;
  if (name == "te") return absl::EqualsIgnoreCase({value.data(), value.size()}, "trailers");
  return std::ranges::count(kConnectionHeaders, name) == 0;
}

bool HeaderRules::AcceptPseudoHeader(std::string_view name, std::string_view value) {
  if (name == ":authority") return !std::exchange(has_authority_, true);
  if (value.empty()) return false;
  if (name == ":method") return !std::exchange(has_method_, true);
  if (name == ":scheme") return !std::exchange(has_scheme_, true);
  return name == ":path" && !std::exchange(has_path_, true);
}

}  // namespace troupe
