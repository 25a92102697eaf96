#include "server/http/websocket_handshake.h"

#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "server/http/answers.h"
#include "server/http/browser_rules.h"

namespace troupe {
namespace {

constexpr char kSubprotocol[] = "troupe.v1";
constexpr size_t kWebSocketKeyBytes = 16;

bool ListsToken(const std::string& header, const char* token) {
  const std::vector<absl::string_view> items = absl::StrSplit(header, ',');
  return std::ranges::any_of(items, [token](auto item) { return absl::StripAsciiWhitespace(item) == token; });
}

std::string AcceptHash(const std::string& key) {
  const std::string text = key + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
  std::array<unsigned char, SHA_DIGEST_LENGTH> hash{};
  SHA1(reinterpret_cast<const unsigned char*>(text.data()), text.size(), hash.data());
  return absl::Base64Escape({reinterpret_cast<const char*>(hash.data()), hash.size()});
}

std::optional<HttpAnswer> CheckUpgradeHeaders(const HttpRequest& request) {
  if (request.method != "GET" || !ListsToken(absl::AsciiStrToLower(request.Header("upgrade")), "websocket") ||
      !ListsToken(absl::AsciiStrToLower(request.Header("connection")), "upgrade") ||
      request.Header("sec-websocket-version") != "13") {
    HttpAnswer answer = TextAnswer(426, "this path takes only WebSocket connections, of version 13");
    // A browser makes this request before each wss:// connection, and would keep one of the few HTTP connections.
    answer.headers.insert({{"Upgrade", "websocket"}, {"Sec-WebSocket-Version", "13"}, {"Connection", "close"}});
    return answer;
  }
  std::string key;
  if (!absl::Base64Unescape(request.Header("sec-websocket-key"), &key) || key.size() != kWebSocketKeyBytes) {
    return TextAnswer(400, "Sec-WebSocket-Key must be 16 bytes in base64");
  }
  if (!ListsToken(request.Header("sec-websocket-protocol"), kSubprotocol)) {
    return TextAnswer(400, "offer the subprotocol troupe.v1, as in: new WebSocket(url, \"troupe.v1\")");
  }
  return std::nullopt;
}

}  // namespace

HttpAnswer AnswerWebSocketHandshake(const HttpRequest& request, const std::vector<std::string>& origins,
                                    WebSocketServer& server) {
  if (std::optional<HttpAnswer> refusal = CheckUpgradeHeaders(request)) return *std::move(refusal);
  const auto allows = [&origins](const std::string& origin) {
    return std::ranges::any_of(origins, [&origin](const auto& each) { return absl::EqualsIgnoreCase(each, origin); });
  };
  RemotePeer peer = request.peer;
  if (IsCrossOrigin(request) && !allows(request.Header("origin"))) {
    if (!allows("*")) {
      server.stats().Count(WebSocketFault::kOrigin);
      return TextAnswer(403, "pages of this origin may not connect; add it to the node's --websocket-origins");
    }
    // A browser presents its certificate for any page.
    peer.certificate.reset();
  }
  if (!server.HasRoom()) {
    server.stats().Count(WebSocketFault::kOverload);
    HttpAnswer answer = TextAnswer(503, "this node has too many WebSocket connections; use another, or try again soon");
    answer.headers.emplace("Retry-After", "1");
    return answer;
  }
  return {.code = 101,
          .headers = {{"Upgrade", "websocket"},
                      {"Sec-WebSocket-Accept", AcceptHash(request.Header("sec-websocket-key"))},
                      {"Sec-WebSocket-Protocol", kSubprotocol}},
          .upgrade = [&server, peer = std::move(peer)](UpgradedSocket socket) {
            server.Serve(socket.fd, std::move(socket.first_bytes), peer, std::move(socket.reservation));
          }};
}

}  // namespace troupe
