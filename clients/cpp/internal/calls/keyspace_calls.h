// The CLI's calls to KeyspaceService. keyspace.proto describes the messages and errors.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CALLS_KEYSPACE_CALLS_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CALLS_KEYSPACE_CALLS_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clients/cpp/client_options.h"
#include "troupe/keyspace/v1/keyspace.pb.h"

namespace troupe {

class RetryingCalls;

// Random, and not 0.
uint64_t NewCreationId();

// Thread-safe. The calls block.
class KeyspaceCalls {
 public:
  KeyspaceCalls(std::vector<std::string> endpoints, ClientOptions options);
  ~KeyspaceCalls();

  absl::StatusOr<keyspace::v1::Keyspace> Create(const keyspace::v1::CreateKeyspaceRequest& request,
                                                absl::Duration timeout);
  absl::StatusOr<keyspace::v1::Keyspace> Update(const keyspace::v1::UpdateKeyspaceRequest& request,
                                                absl::Duration timeout);
  absl::StatusOr<keyspace::v1::Keyspace> Delete(const keyspace::v1::DeleteKeyspaceRequest& request,
                                                absl::Duration timeout);
  absl::StatusOr<keyspace::v1::Keyspace> Load(const keyspace::v1::LoadKeyspaceRequest& request, absl::Duration timeout);
  absl::StatusOr<keyspace::v1::Keyspace> Open(const keyspace::v1::OpenKeyspaceRequest& request, absl::Duration timeout);
  // All keyspaces if `name` is empty.
  absl::StatusOr<std::vector<keyspace::v1::Keyspace>> List(const std::string& name, absl::Duration timeout);

  void CancelCalls();

 private:
  const std::unique_ptr<RetryingCalls> calls_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CALLS_KEYSPACE_CALLS_H_
