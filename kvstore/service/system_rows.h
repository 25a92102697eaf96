// Reads and writes the rows that the cluster keeps for itself. They are apart from users' keys, which may be any bytes,
// but are replicated, verified and backed up like them. A row is routed by the hash tag of its key.
#ifndef TROUPE_KVSTORE_SERVICE_SYSTEM_ROWS_H_
#define TROUPE_KVSTORE_SERVICE_SYSTEM_ROWS_H_

#include <optional>
#include <string>
#include <vector>

#include "actor/base/time.h"
#include "actor/message/future.h"
#include "kvstore/keyspace/condition.h"
#include "kvstore/keyspace/record.h"
#include "kvstore/keyspace/system_kind.h"

namespace troupe {

class Router;

struct SystemWrite {
  std::string key;
  std::optional<std::string> value;  // none removes the row
  Condition condition = {};
};

// Thread-safe, and never blocks. Reads are linearizable. The errors are those of Router.
class SystemRows {
 public:
  // The router must outlive the futures. This object need not.
  explicit SystemRows(Router& router) : router_(router) {}

  Future<std::optional<Record>> Read(SystemKind kind, std::string key, Duration timeout);
  // All rows whose keys begin with `prefix`, which must contain a hash tag, ascending and as they were at one moment.
  Future<std::vector<KeyRecord>> List(SystemKind kind, std::string prefix, Duration timeout);
  // Makes all writes, whose keys share a hash tag, or none. Gives false if a condition did not hold.
  Future<bool> Write(SystemKind kind, std::vector<SystemWrite> writes, Duration timeout);
  // The same for rows of any kind from a backup, which keep their versions. Gives false if one of them exists.
  Future<bool> Restore(std::vector<KeyRecord> rows, Duration timeout);
  // Restores each row that does not exist, whatever its hash tag. Gives those that exist with another version, without
  // their values.
  Future<std::vector<KeyRecord>> RestoreEach(std::vector<KeyRecord> rows, Duration timeout);

 private:
  Router& router_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_SYSTEM_ROWS_H_
