// The messages of etcd_calls.proto, and the form of an answer.
#ifndef TROUPE_KVSTORE_ETCD_OWNER_MESSAGES_H_
#define TROUPE_KVSTORE_ETCD_OWNER_MESSAGES_H_

#include <string>

#include "absl/status/status.h"
#include "kvstore/etcd/model/rows.h"
#include "kvstore/replica/commands/requests.h"
#include "troupe/internal/v1/etcd_calls.pb.h"

namespace troupe::etcd {

using ::troupe::internal::v1::EtcdAdminChange;
using ::troupe::internal::v1::EtcdAnswer;
using ::troupe::internal::v1::EtcdRead;
using ::troupe::internal::v1::EtcdWrite;
using ::troupe::internal::v1::EtcdWriteResult;

// An error that reaches the caller unchanged, and that the router does not retry.
inline ListenerAnswer FinalError(const absl::Status& error) {
  EtcdAnswer answer;
  answer.set_error_code(error.raw_code());
  answer.set_error_message(std::string(error.message()));
  return {answer.SerializeAsString()};
}

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_OWNER_MESSAGES_H_
