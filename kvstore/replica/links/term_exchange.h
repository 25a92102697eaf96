// Carries the requests and responses of read rounds (read_rounds.h) on the Raft lane, which admits only peers that have
// passed the identity and rollback checks. No actor takes part on the responding node.
#ifndef TROUPE_KVSTORE_REPLICA_LINKS_TERM_EXCHANGE_H_
#define TROUPE_KVSTORE_REPLICA_LINKS_TERM_EXCHANGE_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "actor/base/random.h"
#include "actor/executor/end_of_turn.h"
#include "cluster/cluster.h"
#include "cluster/transport/transport.h"
#include "kvstore/replica/host/read_rounds.h"
#include "kvstore/replica/host/term_table.h"

namespace troupe {

//   Threads: Begin is called in turns on any worker; the other methods on any thread.
class TermExchange final : public EndOfTurnHook, public std::enable_shared_from_this<TermExchange> {
 public:
  // Both must outlive all turns.
  TermExchange(Cluster& cluster, Transport& transport, Random random)
      : cluster_(cluster),
        transport_(transport),
        table_(std::make_shared<TermTable>(random.Next())),
        rounds_(random.Next()) {}

  const std::shared_ptr<TermTable>& table() const { return table_; }

  // As ReadRounds::Begin. The rounds of a worker's batch share their requests.
  std::optional<Future<raft::LogIndex>> Begin(ReadQuorum quorum);
  void OnFrame(const std::string& peer, std::string_view frame);
  void OnLost(uint32_t node);
  void EndOfTurn() override;

 private:
  void SendRequests();
  void StartTimerIfNeeded();
  void OnTimer();
  Instant Now() const { return cluster_.system().executor().Now(); }

  Cluster& cluster_;
  Transport& transport_;
  const std::shared_ptr<TermTable> table_;
  ReadRounds rounds_;
  std::atomic<bool> timer_started_ = false;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_LINKS_TERM_EXCHANGE_H_
