#include "clients/cpp/internal/connections/channel_socket.h"

#include <fcntl.h>
#include <grpc/support/sync.h>
#include <grpcpp/grpcpp.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstddef>
#include <utility>

namespace troupe {
namespace {

// The kernel never gives two sockets the same cookie. 0 if this is no socket.
uint64_t SocketCookie(int fd) {
  uint64_t cookie = 0;
  socklen_t size = sizeof cookie;
  return getsockopt(fd, SOL_SOCKET, SO_COOKIE, &cookie, &size) == 0 ? cookie : 0;
}

// ChannelArguments accepts a grpc_socket_mutator, but gRPC installs no header that defines it. The first two members
// have its layout in gRPC 1.51.
struct SocketHook {
  struct Functions {
    bool (*on_socket)(int fd, SocketHook* hook);
    int (*order)(SocketHook* left, SocketHook* right);
    void (*release)(SocketHook* hook);
    void (*unused)();
  };

  const Functions* functions;
  gpr_refcount references;
  std::function<void(ChannelSocket)> observer;
};

bool ReportSocket(int fd, SocketHook* hook) {
  hook->observer(ChannelSocket(fd));
  return true;
}
int OrderHooks(SocketHook* left, SocketHook* right) { return std::less()(left, right) ? -1 : int{left != right}; }
void ReleaseHook(SocketHook* hook) { delete hook; }

constexpr SocketHook::Functions kHookFunctions{ReportSocket, OrderHooks, ReleaseHook, nullptr};

}  // namespace

ChannelSocket::ChannelSocket(int fd) : fd_(fd), cookie_(SocketCookie(fd)) {}

std::optional<ChannelSocket::Traffic> ChannelSocket::Measure() const {
  tcp_info info{};
  socklen_t size = sizeof info;
  int unread = 0;
  if (getsockopt(fd_, IPPROTO_TCP, TCP_INFO, &info, &size) != 0 || size < offsetof(tcp_info, tcpi_min_rtt) ||
      ioctl(fd_, FIONREAD, &unread) != 0 || cookie_ == 0 || SocketCookie(fd_) != cookie_) {
    return std::nullopt;
  }
  return Traffic{.received = info.tcpi_bytes_received,
                 .acknowledged = info.tcpi_bytes_acked,
                 .unread = unread > 0,
                 .unsent = info.tcpi_notsent_bytes > 0,
                 .since_received = absl::Milliseconds(info.tcpi_last_data_recv)};
}

void ChannelSocket::Break() const {
  if (!Measure().has_value()) return;
  // The duplicate cannot change hands between the check and the shutdown.
  const int duplicate = fcntl(fd_, F_DUPFD_CLOEXEC, 0);
  if (duplicate < 0) return;
  if (SocketCookie(duplicate) == cookie_) shutdown(duplicate, SHUT_RDWR);
  close(duplicate);
}

void ObserveSockets(grpc::ChannelArguments& arguments, std::function<void(ChannelSocket)> observer) {
  // With another release, hung connections stay, and tests/process/failover/balancer_test.py fails until the layout is
  // checked.
  if (!grpc::Version().starts_with("1.51.")) return;
  auto* const hook = new SocketHook{&kHookFunctions, {}, std::move(observer)};
  gpr_ref_init(&hook->references, 1);
  arguments.SetSocketMutator(reinterpret_cast<grpc_socket_mutator*>(hook));  // takes that reference
}

}  // namespace troupe
