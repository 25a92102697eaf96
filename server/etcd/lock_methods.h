// The handlers of etcd's Lock and Election services. Read next: queue_keys.h and recipe.h.
#ifndef TROUPE_SERVER_ETCD_LOCK_METHODS_H_
#define TROUPE_SERVER_ETCD_LOCK_METHODS_H_

#include <string>

#include "server/etcd/methods.h"

namespace troupe::etcd {

void ServeLock(const EtcdCall& call, const std::string& bytes);
void ServeUnlock(const EtcdCall& call, const std::string& bytes);
void ServeCampaign(const EtcdCall& call, const std::string& bytes);
void ServeProclaim(const EtcdCall& call, const std::string& bytes);
void ServeResign(const EtcdCall& call, const std::string& bytes);
void ServeLeader(const EtcdCall& call, const std::string& bytes);
void ServeObserve(const EtcdCall& call, const std::string& bytes);

}  // namespace troupe::etcd

#endif  // TROUPE_SERVER_ETCD_LOCK_METHODS_H_
