#include "server/http/tls_relays.h"

#include <glog/logging.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <utility>

namespace troupe {
namespace {

// Small, so that the server notices a slow client soon, and little is left to send when it closes its end.
constexpr int kPairBufferBytes = 32 << 10;
constexpr std::ptrdiff_t kMaxClosingRelays = 128;

}  // namespace

TlsRelays::TlsRelays(std::shared_ptr<TlsContext> context, size_t limit)
    : context_(std::move(context)), limit_(limit), epoll_(epoll_create1(EPOLL_CLOEXEC)) {
  PCHECK(epoll_ >= 0) << "a node needs descriptors for its network";
}

TlsRelays::~TlsRelays() { close(epoll_); }

int TlsRelays::Add(AcceptedConnection client, std::shared_ptr<RemotePeer> peer, size_t upgraded) {
  const auto closing = [](const Entries::value_type& entry) { return entry.second.relay->closing(); };
  if (std::ranges::count_if(entries_, closing) >= kMaxClosingRelays) Remove(std::ranges::find_if(entries_, closing));
  const size_t limit = limit_ + upgraded;
  for (auto next = entries_.begin(); next != entries_.end() && entries_.size() >= limit;) {
    const auto oldest = next++;
    if (oldest->second.relay->Abandoned()) Remove(oldest);
  }
  std::array<int, 2> pair{};
  if (entries_.size() >= limit ||
      socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair.data()) != 0) {
    close(client.fd);
    return -1;
  }
  for (const int fd : pair) setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &kPairBufferBytes, sizeof kPairBufferBytes);
  auto relay = std::make_unique<TlsRelay>(context_.get(), std::move(client), pair[0], std::move(peer));
  Update(entries_.emplace(next_id_++, Entry{.relay = std::move(relay)}).first);
  return pair[1];
}

void TlsRelays::CheckDeadlines() {
  const Instant now = EventLoop::Now();
  for (auto entry = entries_.begin(); entry != entries_.end();) {
    entry->second.relay->CheckDeadlines(now);
    Update(entry++);
  }
}

void TlsRelays::OnReady(bool, bool) {
  std::array<epoll_event, 64> events;
  const int count = epoll_wait(epoll_, events.data(), events.size(), 0);
  for (int i = 0; i < count; ++i) {
    const uint64_t id = events[static_cast<size_t>(i)].data.u64;
    const auto entry = entries_.find(id);
    if (entry == entries_.end()) continue;
    entry->second.relay->Step();
    Update(entry);
  }
}

void TlsRelays::Update(Entries::iterator entry) {
  auto& [relay, client_events, server_events] = entry->second;
  if (relay->finished() || !Register(entry->first, relay->client(), client_events, relay->ClientEvents()) ||
      !Register(entry->first, relay->server(), server_events, relay->ServerEvents())) {
    Remove(entry);
  }
}

// Closing alone would leave the sockets registered while a forked child still has them.
void TlsRelays::Remove(Entries::iterator entry) {
  auto& [relay, client_events, server_events] = entry->second;
  Register(entry->first, relay->client(), client_events, 0);
  Register(entry->first, relay->server(), server_events, 0);
  entries_.erase(entry);
}

// A socket with no wanted events is taken out, since epoll would still report its hangup, again and again.
bool TlsRelays::Register(uint64_t id, int fd, uint32_t& registered, uint32_t wanted) const {
  if (wanted == registered) return true;
  epoll_event event{.events = wanted, .data = {.u64 = id}};
  const int operation = wanted == 0 ? EPOLL_CTL_DEL : registered == 0 ? EPOLL_CTL_ADD : EPOLL_CTL_MOD;
  if (epoll_ctl(epoll_, operation, fd, &event) != 0) return false;
  registered = wanted;
  return true;
}

}  // namespace troupe
