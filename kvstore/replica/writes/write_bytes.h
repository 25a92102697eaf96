// Bytes of writes, by their precedence in the queue (proposal_queue.h).
#ifndef TROUPE_KVSTORE_REPLICA_WRITES_WRITE_BYTES_H_
#define TROUPE_KVSTORE_REPLICA_WRITES_WRITE_BYTES_H_

#include <cstdint>

namespace troupe::replica {

struct WriteBytes {
  int64_t ordinary = 0;
  int64_t urgent = 0;

  static constexpr WriteBytes Unlimited() { return {INT64_MAX, INT64_MAX}; }
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_WRITES_WRITE_BYTES_H_
