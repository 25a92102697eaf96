// An input is what a client sends after the HTTP/2 preface. Its first byte says where to split it between two reads.
#include <glog/logging.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <future>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/storage/rows.h"
#include "server/rpc/method_stats.h"
#include "server/rpc/rpc_server.h"
#include "tests/fuzz/targets.h"
#include "troupe/internal/v1/remote.pb.h"

namespace troupe::fuzz {
namespace {

constexpr char kPreface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
// Small enough for a short input to exceed them.
const RpcLimits kRpcLimits = {.message_bytes = 256,
                              .metadata_bytes = 512,
                              .held = {64, 8 << 10, 256 << 20, 512 << 20, 16},
                              .peer_message_bytes = 256};

internal::v1::Answer EchoOf(const std::string& message) {
  CHECK_LE(message.size(), kRpcLimits.message_bytes);
  internal::v1::Answer echo;
  echo.set_payload(message);
  return echo;
}

class EchoStream final : public RpcStream {
 public:
  EchoStream(std::shared_ptr<RpcCall> call, int& received) : call_(std::move(call)), received_(received) {}
  void Take(const std::string& message) override {
    ++received_;
    call_->Send(EchoOf(message));
  }
  void CallerEnded() override { call_->Finish(absl::OkStatus()); }

 private:
  std::shared_ptr<RpcCall> call_;
  int& received_;
};

// One method of each kind. They count their messages in `received`.
std::map<std::string, RpcMethod> EchoMethods(int& received) {
  using Call = std::shared_ptr<RpcCall>;
  static const auto peer_loop = std::make_shared<EventLoop>();
  const auto finish = [&received](const Call& call, const std::string& message) {
    ++received;
    const internal::v1::Answer echo = EchoOf(message);
    message.starts_with('!') ? call->Finish(absl::NotFoundError(message)) : call->Finish(absl::OkStatus(), &echo);
  };
  const auto send = [&received](const Call& call, const std::string& message) {
    ++received;
    call->Send(EchoOf(message));
  };
  const auto open = [&received](const Call& call) { return std::make_unique<EchoStream>(call, received); };
  return {{"/t/Unary", {.handle = finish}},
          {"/t/Large", {.answers_may_be_large = true, .handle = finish}},
          {"/t/Watch", {.kind = RpcMethod::Kind::kWatch, .handle = send}},
          {"/t/Each", {.kind = RpcMethod::Kind::kAnswers, .for_operators = true, .handle = send}},
          {"/t/Stream", {.kind = RpcMethod::Kind::kStream, .open = open}},
          {"/t/Peer", {.kind = RpcMethod::Kind::kStream, .open = open, .peer_loop = peer_loop}}};
}

void RunOnLoop(EventLoop& loop, const std::function<void()>& task) {
  std::promise<void> done;
  loop.Post([&] {
    task();
    done.set_value();
  });
  done.get_future().wait();
}

// With `as_etcd_port`, the server checks the headers itself.
bool RunServer(const std::string& input, bool as_etcd_port) {
  if (input.empty()) return false;
  static const auto loop = std::make_shared<EventLoop>();
  const size_t split = 1 + (input.size() - 1) * static_cast<unsigned char>(input[0]) / 256;
  std::array<int, 2> fds{};
  PCHECK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds.data()) == 0);
  const int client = fds[1];
  PCHECK(send(client, input.data() + split, input.size() - split, 0) == static_cast<ssize_t>(input.size() - split));
  shutdown(client, SHUT_WR);

  int received = 0;
  MethodStats stats;
  stats.Add("/t/Unary", /*timed=*/true);
  RpcServer server(kRpcLimits, EchoMethods(received));
  if (as_etcd_port) {
    server.AcceptAnyAuthority();
    server.SetStats(stats);
  }
  RunOnLoop(*loop, [&] { server.Serve(fds[0], kPreface + input.substr(1, split - 1), loop); });
  // Without a request for events, this waits for the hangup alone. libFuzzer's timeout catches a server that stays.
  for (pollfd hangup = {.fd = client}; poll(&hangup, 1, -1) != 1;) {
  }
  server.Close(absl::ZeroDuration());
  close(client);
  CHECK(server.AwaitNone(absl::ZeroDuration())) << "a call outlives its connection";
  return received > 0;
}

bool RunRpc(const std::string& input) {
  const bool served = RunServer(input, /*as_etcd_port=*/false);
  return RunServer(input, /*as_etcd_port=*/true) && served;
}

enum FrameType : char { kData, kHeaders, kPriority, kReset, kSettings, kPing = 6, kGoAway, kWindow, kContinuation };
enum FrameFlag : char { kEndStream = 1, kEndHeaders = 4, kPadded = 8, kHasPriority = 0x20 };

std::string Number(uint64_t value, int bytes) {
  std::string out;
  AppendBigEndian(out, value, bytes);
  return out;
}

std::string Http2Frame(FrameType type, int flags, uint32_t stream, const std::string& payload) {
  return absl::StrCat(Number(payload.size(), 3), Number(type, 1), Number(flags, 1), Number(stream, 4), payload);
}

// A literal that also enters HPACK's dynamic table.
std::string Header(const std::string& name, const std::string& value) {
  return absl::StrCat("\x40", Number(name.size(), 1), name, Number(value.size(), 1), value);
}

// Abseil's versions have no HexStringToBytes in common that is not deprecated.
std::string FromHex(const std::string& hex) {
  std::string bytes;
  for (size_t i = 0; i < hex.size(); i += 2) bytes += static_cast<char>(std::stoi(hex.substr(i, 2), nullptr, 16));
  return bytes;
}

std::string RequestHeaders(const std::string& path) {
  // POST and http from the static table, and a Huffman-coded :authority from RFC 7541, C.4.1.
  return absl::StrCat(FromHex("8386418cf1e3c2e5f23a6ba0ab90f4ff"), Header(":path", path),
                      Header("content-type", "application/grpc"), Header("te", "trailers"));
}

std::string GrpcMessage(const std::string& bytes, bool compressed = false) {
  return absl::StrCat(Number(compressed ? 1 : 0, 1), Number(bytes.size(), 4), bytes);
}

std::vector<std::string> RpcSeeds() {
  const std::string start = "\x80" + Http2Frame(kSettings, 0, 0, Number(4, 2) + Number(8, 4));  // a window of 8 bytes
  const std::string end = Http2Frame(kWindow, 0, 1, Number(1000, 4)) + Http2Frame(kPing, 0, 0, "12345678");
  const std::string hello = GrpcMessage("hello");
  const std::string gzip = GrpcMessage(FromHex("1f8b0800000000000203cb48cdc9c9070086a6103605000000"), true);
  const std::string too_large = GrpcMessage(FromHex("1f8b08000000000002034b4c1c05c40200091997892c010000"), true);
  std::vector<std::string> seeds;
  for (const char* path : {"/t/Unary", "/t/Large", "/t/Watch", "/t/Each", "/t/Stream", "/t/Peer"}) {
    const std::string headers = RequestHeaders(path);
    seeds.push_back(absl::StrCat(start, Http2Frame(kHeaders, kEndHeaders, 1, headers + Header("grpc-timeout", "5S")),
                                 Http2Frame(kData, kEndStream, 1, hello), end));
    if (std::string_view(path) == "/t/Peer") continue;  // streams between nodes are never compressed
    // The second call takes the headers of the first from the dynamic table.
    seeds.push_back(absl::StrCat(start, Http2Frame(kHeaders, kEndHeaders, 1, headers + Header("grpc-encoding", "gzip")),
                                 Http2Frame(kData, kEndStream, 1, gzip),
                                 Http2Frame(kHeaders, kEndHeaders, 3, FromHex("8386c2c1c0bfbe")),
                                 Http2Frame(kData, 0, 3, too_large), end));
  }
  const std::string headers = RequestHeaders("/t/Stream");
  seeds.push_back(absl::StrCat(
      start,
      Http2Frame(kHeaders, kPadded | kHasPriority, 1,
                 Number(2, 1) + Number(0, 5) + headers.substr(0, 20) + Number(0, 2)),
      Http2Frame(kContinuation, kEndHeaders, 1, headers.substr(20)),
      Http2Frame(kData, 0, 1, hello + hello.substr(0, 3)), Http2Frame(kData, 0, 1, hello.substr(3)),
      Http2Frame(kHeaders, kEndHeaders, 3, RequestHeaders("/t/Unary")),
      Http2Frame(kData, kEndStream, 3, GrpcMessage("!error")), Http2Frame(kPriority, 0, 1, Number(3, 4) + "\x01"), end,
      Http2Frame(kReset, 0, 1, Number(8, 4)), Http2Frame(kGoAway, 0, 0, Number(0, 8))));
  // An old Go client's :authority, and trailers.
  seeds.push_back(absl::StrCat(start, Http2Frame(kHeaders, kEndHeaders, 1, headers), Http2Frame(kData, 0, 1, hello),
                               Http2Frame(kHeaders, kEndHeaders, 3,
                                          FromHex("8386") + Header(":authority", "#initially=[a:1]") +
                                              Header(":path", "/t/Unary") + Header("content-type", "application/grpc")),
                               Http2Frame(kData, 0, 3, hello),
                               Http2Frame(kHeaders, kEndHeaders | kEndStream, 3, Header("a", "b")), end));
  return seeds;
}

}  // namespace

Target RpcTarget() { return {.name = "rpc", .run = RunRpc, .seeds = RpcSeeds, .protobuf = false}; }

}  // namespace troupe::fuzz
