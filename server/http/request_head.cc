#include "server/http/request_head.h"

#include <microhttpd.h>

#include <set>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace troupe {
namespace {

MHD_Result AddHeader(void* request, MHD_ValueKind, const char* name, size_t name_size, const char* value,
                     size_t value_size) {
  auto& headers = static_cast<HttpRequest*>(request)->headers;
  const auto [header, is_first] = headers.try_emplace(absl::AsciiStrToLower({name, name_size}));
  absl::StrAppend(&header->second, is_first ? "" : ", ", absl::StripAsciiWhitespace({value, value_size}));
  return MHD_YES;
}

MHD_Result AddParameter(void* to, MHD_ValueKind, const char* name, size_t name_size, const char* value,
                        size_t value_size) {
  auto& request = *static_cast<HttpRequest*>(to);
  const auto [parameter, is_first] = request.query.try_emplace(std::string(name, name_size));
  if (!is_first) request.repeated_parameters.insert(*parameter);
  parameter->second = value == nullptr ? "" : std::string(value, value_size);
  return MHD_YES;
}

HttpAnswer Refuse(int code, const char* why) {
  return {code, absl::StrCat(why, "\n"), {{"Content-Type", "text/plain; charset=utf-8"}}};
}

std::optional<HttpAnswer> CheckHeaders(const HttpRequest& request) {
  for (const auto& [name, value] : request.headers) {
    // The library keeps a space before the colon in the name, and appends a folded line to it. Either would hide a
    // precondition.
    if (name.find_first_of(" \t\",*") != std::string::npos) {
      return Refuse(400, "a header is malformed; write each on one line, with no space before its colon");
    }
  }
  if (absl::StrContains(request.Header("host"), ',')) return Refuse(400, "the request has more than one Host");
  const std::set<std::string> lengths = absl::StrSplit(request.Header("content-length"), ", ");
  if (lengths.size() > 1) return Refuse(400, "the request has more than one Content-Length");
  if (request.headers.contains("transfer-encoding") &&
      !absl::EqualsIgnoreCase(request.Header("transfer-encoding"), "chunked")) {
    return Refuse(501, "the only supported Transfer-Encoding is chunked");
  }
  return std::nullopt;
}

// RFC 9112, section 3.2.2: the target's host replaces the Host header.
void ResolveAbsoluteTarget(HttpRequest& request) {
  const absl::string_view scheme = request.peer.tls ? "https://" : "http://";
  if (!absl::StartsWithIgnoreCase(request.path, scheme)) return;
  const std::string rest = request.path.substr(scheme.size());
  const size_t slash = rest.find('/');
  request.headers["host"] = rest.substr(0, slash);
  request.path = slash == std::string::npos ? "/" : rest.substr(slash);
}

}  // namespace

std::optional<HttpAnswer> ReadRequestHead(MHD_Connection* connection, HttpRequest& request) {
  MHD_get_connection_values_n(connection, MHD_HEADER_KIND, AddHeader, &request);
  MHD_get_connection_values_n(connection, MHD_GET_ARGUMENT_KIND, AddParameter, &request);
  if (std::optional<HttpAnswer> refusal = CheckHeaders(request)) return refusal;
  ResolveAbsoluteTarget(request);
  return std::nullopt;
}

}  // namespace troupe
