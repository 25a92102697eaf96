#include "clients/cpp/fork_guard.h"

#include <cstdint>

#include "actor/executor/home_process.h"

namespace troupe::internal {
namespace {

// These are no fields behind a mutex, which another thread may hold at the moment of the fork.
constinit std::atomic<int> grpc_users = 0;
constinit std::atomic<uint32_t> grpc_fork_depth = 0;  // of the process that has those users

}  // namespace

bool GrpcIsInherited() { return grpc_users > 0 && grpc_fork_depth != fork_depth; }

absl::Status CheckNotForked() { return GrpcIsInherited() ? ForkedError("a Troupe client") : absl::OkStatus(); }

GrpcUse::~GrpcUse() {
  if (begun_) --grpc_users;
}

absl::Status GrpcUse::Begin() {
  if (absl::Status usable = CheckNotForked(); !usable.ok() || begun_) return usable;
  // This comes first, so that no other thread finds a user together with an older depth.
  grpc_fork_depth = fork_depth.load();
  if (!begun_.exchange(true)) ++grpc_users;
  return absl::OkStatus();
}

}  // namespace troupe::internal
