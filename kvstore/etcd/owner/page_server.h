// The actor that reads keyspaces for a KeyspaceHost on blocking threads. It shares no queue with the owners.
#ifndef TROUPE_KVSTORE_ETCD_OWNER_PAGE_SERVER_H_
#define TROUPE_KVSTORE_ETCD_OWNER_PAGE_SERVER_H_

#include <optional>
#include <string>

#include "actor/actor.h"
#include "cluster/cluster.h"
#include "kvstore/etcd/model/row_reader.h"
#include "kvstore/etcd/owner/messages.h"
#include "kvstore/replica/host/read_budget.h"

namespace troupe::etcd {

// A read that the shard's leader has confirmed.
struct ServePage {
  using Result = ListenerAnswer;
  EtcdRead read;
  RowSource source;
  std::string cluster_id;
  ShardId shard = 0;
  raft::Term term;
  std::optional<Future<void>> ready = std::nullopt;  // a long poll is read when this ends, however it does
};

// Fails only if the store does.
absl::StatusOr<ListenerAnswer> AnswerWithPage(const ServePage& page, const EtcdHead* stored_head = nullptr);

class PageServer : public Actor<PageServer> {
 public:
  explicit PageServer(Cluster* cluster) : cluster_(*cluster) {}

  void Handle(ServePage page, Reply<ListenerAnswer> reply, Context& context);

 private:
  void Admit(ServePage page, Reply<ListenerAnswer> reply, Context& context);
  void Read(ServePage page, ReadReservation memory, Reply<ListenerAnswer> reply, Context& context);

  Cluster& cluster_;
  // These are small, because other work for the blocking threads waits behind the pages that were admitted.
  const ReadBudget bulk_budget_{4 * kPageBytes};
  const ReadBudget prompt_budget_{4 * kPageBytes};  // for long polls and single keys, which lists must not delay
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_OWNER_PAGE_SERVER_H_
