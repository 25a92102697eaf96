// A call of Lock or Campaign. It puts its key into the queue (queue_keys.h), and waits until no older one is left. It
// watches only its own key and the one before it, so a release wakes one waiter.
//
// A call that ends without winning deletes its key. But calls with one lease share a key, and a retry may arrive before
// the first call's end is noticed. So each call writes the key, and only the last writer may delete it. A call
// that cannot tell whether it was the only writer never deletes the oldest key, since another call may have won with
// it.
#ifndef TROUPE_SERVER_ETCD_CANDIDATE_H_
#define TROUPE_SERVER_ETCD_CANDIDATE_H_

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "server/etcd/recipe.h"

namespace troupe::etcd {

struct Candidacy {
  std::string name;
  int64_t lease = 0;  // 0 for a new one
  std::string value = {};
  absl::Status key_lost;  // the call's error if its key expires or is deleted
  // Finishes the call. The key comes without its value.
  std::function<void(const etcdserverpb::ResponseHeader&, const etcdserverpb::KeyValue&)> on_win;
};

class Candidate final : public Recipe {
 public:
  Candidate(const EtcdCall& call, Candidacy candidacy) : Recipe(call), candidacy_(std::move(candidacy)) {}

 private:
  using TxnResult = absl::StatusOr<etcdserverpb::TxnResponse>;
  enum class Phase { kOutside, kEnqueuing, kWaiting, kWon };

  void Start() override;
  void OnCallOver() override;

  void Enqueue();
  void OnEnqueued(const TxnResult& result);
  void FindPredecessor();
  void OnPredecessor(const TxnResult& result);
  // Looks for the key after puts of unknown outcome, and withdraws it.
  void FindOwnKey();
  void Withdraw();

  Candidacy candidacy_;
  Phase phase_ = Phase::kOutside;
  bool call_over_ = false;
  int64_t unknown_puts_ = 0;
  etcdserverpb::KeyValue own_;  // as this call has written it
};

}  // namespace troupe::etcd

#endif  // TROUPE_SERVER_ETCD_CANDIDATE_H_
