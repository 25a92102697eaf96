// Lists the heads in this node's state of a shard, without asking its replica or a quorum, and then stops.
#ifndef TROUPE_KVSTORE_ETCD_OWNER_KEYSPACE_FINDER_H_
#define TROUPE_KVSTORE_ETCD_OWNER_KEYSPACE_FINDER_H_

#include <functional>
#include <string>

#include "actor/actor.h"
#include "kvstore/storage/disk.h"

namespace troupe::etcd {

struct FindKeyspaces {
  ShardId shard = 0;
  std::function<bool()> wanted;  // a scan that fails is repeated while this holds
  std::function<void(const std::string& keyspace)> found;
};

class KeyspaceFinder : public Actor<KeyspaceFinder> {
 public:
  explicit KeyspaceFinder(Disk disk) : disk_(disk) {}

  void Handle(FindKeyspaces find, Context& context);

 private:
  const Disk disk_;
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_OWNER_KEYSPACE_FINDER_H_
