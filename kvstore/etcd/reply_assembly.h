// Reads the keys and values of one reply from the leader, page by page, and reserves memory before each page.
//
// The first page takes whatever the node's budget for gets has free, so a small reply never waits for large ones. The
// operations of a Txn share pages, so a reply has one read in flight. If its request has already run, a read that is
// refused is retried until the deadline.
#ifndef TROUPE_KVSTORE_ETCD_REPLY_ASSEMBLY_H_
#define TROUPE_KVSTORE_ETCD_REPLY_ASSEMBLY_H_

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "kvstore/etcd/range_assembly.h"
#include "kvstore/etcd/reply_memory.h"
#include "kvstore/etcd/serving_node.h"
#include "kvstore/keyspace/key_range_set.h"

namespace troupe::etcd {

// What all replies of a node share.
struct ReplyContext {
  const ServingNode& node;
  const std::shared_ptr<ReplyPool> pool = std::make_shared<ReplyPool>(node.max_reply_bytes() / 2);
  CountCache counts = {};
};

// A range or the previous values of one operation.
struct ReplyPart {
  etcdserverpb::RangeRequest range;
  etcdserverpb::ResponseOp* into = nullptr;
  // Without a position, it is a new read, which also sets the header, and must be the only part.
  std::optional<EtcdPosition> before = std::nullopt;
  uint64_t incarnation = 0;
};

// Make it with std::make_shared, and call one of its two reads once. It keeps itself alive.
class ReplyAssembly : public std::enable_shared_from_this<ReplyAssembly> {
 public:
  // See EtcdService::Range.
  using Keep = absl::AnyInvocable<void(std::shared_ptr<void>)>;

  // `finish` owns the response that is filled in. It is called once, and destroyed before the memory is released.
  ReplyAssembly(ReplyContext& context, std::string keyspace, Instant deadline,
                absl::AnyInvocable<void(absl::Status)> finish);
  ~ReplyAssembly();

  void ReadParts(std::vector<ReplyPart> parts, Keep keep = nullptr);
  // The response has the lease's ID.
  void ReadLease(bool with_keys, const KeyRangeSet* permitted_keys, etcdserverpb::LeaseTimeToLiveResponse& into);

 private:
  struct OpenPart {
    etcdserverpb::ResponseOp& into;
    RangeAssembly range;
  };
  static constexpr size_t kMaxPartsAtOnce = 128;
  static constexpr Duration kFirstPause = absl::Milliseconds(10);
  static constexpr Duration kLongestPause = absl::Milliseconds(500);

  Duration time_left() const { return deadline_ - context_.node.executor().Now(); }
  void ReadPage();
  void OnPage(EtcdRangePage page);
  void OnFailure(absl::Status error);
  void AddPage();
  void ReadLeasePage();
  void OnLeasePage(EtcdWriteResult& page);
  void ReserveFor(void (ReplyAssembly::*read)());
  // Returns false, having failed the reply, if it is too large.
  bool CheckSize();
  void Finish(absl::Status status);

  ReplyContext& context_;
  const std::string keyspace_;
  const Instant deadline_;
  ValueAllowance allowance_;
  std::optional<ReplyMemory> memory_;  // replaces the allowance
  absl::AnyInvocable<void(absl::Status)> finish_;
  size_t used_bytes_ = 0;

  std::vector<ReplyPart> parts_;
  Keep keep_;
  size_t next_part_ = 0;
  std::list<OpenPart> open_;
  EtcdRangePage page_;  // for the first few of those
  Duration pause_ = kFirstPause;

  EtcdWrite lease_query_;
  etcdserverpb::LeaseTimeToLiveResponse* lease_ = nullptr;
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_REPLY_ASSEMBLY_H_
