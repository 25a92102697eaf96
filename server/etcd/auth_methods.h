// The rows of etcd's Auth service in the table of methods. Their logic is in kvstore/etcd/users/.
#ifndef TROUPE_SERVER_ETCD_AUTH_METHODS_H_
#define TROUPE_SERVER_ETCD_AUTH_METHODS_H_

#include <map>
#include <string>

#include "server/etcd/methods.h"

namespace troupe::etcd {

std::map<std::string, EtcdMethod> AuthMethods();

}  // namespace troupe::etcd

#endif  // TROUPE_SERVER_ETCD_AUTH_METHODS_H_
