// Names writes, so that a write which is sent twice is done once: whoever sends it again sends the same id. A shard
// remembers what it answered (replica/answered_requests.h).
//
// Copies of a client, as after a fork, send the same IDs. So an answer is stored with the fingerprint of its write, and
// another write under that ID is refused.
#ifndef TROUPE_KVSTORE_KEYSPACE_REQUEST_ID_H_
#define TROUPE_KVSTORE_KEYSPACE_REQUEST_ID_H_

#include <compare>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <string_view>

namespace troupe {

// 128 random bits.
struct ClientId {
  uint64_t high = 0;
  uint64_t low = 0;

  auto operator<=>(const ClientId&) const = default;
};

// A hash of what a write does, and of its nonce.
struct Fingerprint {
  static Fingerprint OfHash(uint64_t hash) { return {hash | 1}; }

  // Without a fingerprint, the ID alone counts. So a retry is recognized across the upgrade that brought fingerprints.
  bool MayEqual(Fingerprint other) const { return bits == 0 || other.bits == 0 || bits == other.bits; }
  bool operator==(const Fingerprint&) const = default;

  uint64_t bits = 0;  // 0 for none
};

struct RequestId {
  // A client may have so many writes under way. What a shard remembers of one client is bounded by this.
  static constexpr uint64_t kWindow = 1024;

  ClientId client;
  uint64_t sequence = 0;       // counts the client's writes from 1 on; 0 if the write has no id
  uint64_t first_unacked = 0;  // the client has the answers of all writes before this one
  // Set by the node that receives a client's write. A node's own IDs are never shared, and have none.
  Fingerprint fingerprint = {};

  bool given() const { return sequence != 0; }
  bool operator==(const RequestId&) const = default;
};

// A client's id as its 16 bytes on the wire.
std::string EncodeClientId(const ClientId& client);
// `bytes` has 16 bytes.
ClientId DecodeClientId(std::string_view bytes);

// Gives ids to the writes of one sender. One write that gets no answer for long would block the window, so the others
// then go on under the name of a new client. Not thread-safe.
class RequestIds {
 public:
  // `random` gives 64 random bits.
  explicit RequestIds(std::function<uint64_t()> random) : random_(std::move(random)) {}

  RequestId Next();
  // The write is answered, or given up. It will not be sent again.
  void Done(const RequestId& id);
  // A copy of the sender uses this client ID too, so later writes get another.
  void Abandon(const ClientId& client);

 private:
  struct Window {
    uint64_t first = 1;     // the first write that is not done
    std::deque<bool> done;  // for that write and each one after it
  };

  const std::function<uint64_t()> random_;
  ClientId current_;
  std::map<ClientId, Window> windows_;  // the current one, and those that still have writes under way
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_KEYSPACE_REQUEST_ID_H_
