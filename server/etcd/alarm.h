// etcd's alarm NOSPACE. It is derived from the keyspace's size, so it ends without being disarmed.
#ifndef TROUPE_SERVER_ETCD_ALARM_H_
#define TROUPE_SERVER_ETCD_ALARM_H_

#include "troupe/etcd/v3/etcd.pb.h"

namespace troupe::etcd {

inline bool HasNoSpace(const etcdserverpb::StatusResponse& status) {
  return status.dbsizequota() > 0 && status.dbsize() >= status.dbsizequota();
}

}  // namespace troupe::etcd

#endif  // TROUPE_SERVER_ETCD_ALARM_H_
