// The TlsRelays of one HTTP server. They have an epoll instance of their own, because a relay with a full buffer must
// stop waiting for input while it waits to write, which an EventLoop cannot do.
#ifndef TROUPE_SERVER_HTTP_TLS_RELAYS_H_
#define TROUPE_SERVER_HTTP_TLS_RELAYS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>

#include "cluster/transport/event_loop.h"
#include "server/http/tls_relay.h"

namespace troupe {

// Only the loop's thread may use it. The owner has the loop watch fd().
class TlsRelays final : public EventLoop::Watcher {
 public:
  // `limit` must be above the server's limit on connections. The rest is for relays that are closing.
  // `context` is null if another port does the handshakes.
  TlsRelays(std::shared_ptr<TlsContext> context, size_t limit);
  ~TlsRelays() override;

  int fd() const { return epoll_; }

  // Takes over a client's socket, and returns the one that the server uses in its place; -1 if there is none to be had.
  // The relays of `upgraded` connections come on top of the limit.
  int Add(AcceptedConnection client, std::shared_ptr<RemotePeer> peer, size_t upgraded);
  // To be called about once a second.
  void CheckDeadlines();
  void OnReady(bool, bool) override;

 private:
  struct Entry {
    std::unique_ptr<TlsRelay> relay;
    uint32_t client_events = 0;  // as registered with epoll
    uint32_t server_events = 0;
  };
  using Entries = std::map<uint64_t, Entry>;  // oldest first

  // Registers the events that the relay waits for, or removes it if it has finished.
  void Update(Entries::iterator entry);
  void Remove(Entries::iterator entry);
  bool Register(uint64_t id, int fd, uint32_t& registered, uint32_t wanted) const;

  const std::shared_ptr<TlsContext> context_;
  const size_t limit_;
  const int epoll_;
  uint64_t next_id_ = 0;
  Entries entries_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_TLS_RELAYS_H_
