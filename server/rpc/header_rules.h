// HTTP/2's rules for the headers of a request (RFC 9113, sections 8.2 and 8.3), except that :authority may have any
// value. nghttp2 checks either all of its rules or none, so a server that needs this exception checks the rest here.
// The server reads neither content-length nor trailers, so their contents are not checked.
#ifndef TROUPE_SERVER_RPC_HEADER_RULES_H_
#define TROUPE_SERVER_RPC_HEADER_RULES_H_

#include <string_view>

namespace troupe {

// For one request.
class HeaderRules {
 public:
  // Takes the headers in their order.
  void Add(std::string_view name, std::string_view value) { broken_ = broken_ || !Accept(name, value); }
  // Whether they are well-formed and complete.
  bool hold() const { return !broken_ && has_method_ && has_scheme_ && has_path_; }

 private:
  bool Accept(std::string_view name, std::string_view value);
  bool AcceptPseudoHeader(std::string_view name, std::string_view value);

  bool broken_ = false;
  bool has_method_ = false;
  bool has_scheme_ = false;
  bool has_path_ = false;
  bool has_authority_ = false;
  bool has_regular_header_ = false;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RPC_HEADER_RULES_H_
