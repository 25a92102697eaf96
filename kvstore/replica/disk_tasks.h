// Disk work that several parts of a replica start.
//
// Here and in the parts, `Context` is the actor's context, or a fake in tests. Its continuations run in the actor's
// turns and are dropped when the actor stops, so they may use the parts. Work on other threads must not.
#ifndef TROUPE_KVSTORE_REPLICA_DISK_TASKS_H_
#define TROUPE_KVSTORE_REPLICA_DISK_TASKS_H_

#include <utility>

#include "absl/status/status.h"
#include "actor/message/future.h"
#include "kvstore/storage/disk.h"

namespace troupe::replica {

// Calls `then` once the write is durable. If the disk fails, the process exits instead.
template <typename Context, typename Then>
void WriteLogThen(const Disk& disk, LogWrite write, Context& context, Then then) {
  auto [durable, reply] = MakeFuture<void>();
  disk.writer.Write(std::move(write), [reply = std::move(reply)]() mutable { reply(absl::OkStatus()); });
  context.Then(std::move(durable), [then = std::move(then)](const absl::Status& written) mutable {
    if (written.ok()) then();
  });
}

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_DISK_TASKS_H_
