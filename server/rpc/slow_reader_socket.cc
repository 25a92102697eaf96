#include "server/rpc/slow_reader_socket.h"

#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>

namespace troupe {
namespace {

// The probes of a closed window are up to two minutes apart, so silence alone proves nothing.
constexpr int kUnansweredSegments = 3;

void SetUserTimeout(int fd, unsigned ms) { setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &ms, sizeof ms); }

}  // namespace

SlowReaderSocket::SlowReaderSocket(int fd) : fd_(fd) {
  socklen_t size = sizeof usual_timeout_ms_;
  getsockopt(fd_, IPPROTO_TCP, TCP_USER_TIMEOUT, &usual_timeout_ms_, &size);
  SetUserTimeout(fd_, 0);
}

SlowReaderSocket::~SlowReaderSocket() { SetUserTimeout(fd_, usual_timeout_ms_); }

bool SlowReaderSocket::HasUnsentBytes() const {
  int bytes = 0;
  return ioctl(fd_, SIOCOUTQNSD, &bytes) == 0 && bytes > 0;
}

bool SlowReaderSocket::PeerVanished() const {
  tcp_info info{};
  socklen_t size = sizeof info;
  return getsockopt(fd_, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 && info.tcpi_last_ack_recv > usual_timeout_ms_ &&
         std::max(info.tcpi_retransmits, info.tcpi_probes) >= kUnansweredSegments;
}

}  // namespace troupe
