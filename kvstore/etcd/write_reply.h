// Turns the outcome of a Put, DeleteRange or Txn into its response, and lists what remains to be read for it.
#ifndef TROUPE_KVSTORE_ETCD_WRITE_REPLY_H_
#define TROUPE_KVSTORE_ETCD_WRITE_REPLY_H_

#include <vector>

#include "kvstore/etcd/reply_assembly.h"

namespace troupe::etcd {

class WriteReply {
 public:
  // The result must outlive this object.
  explicit WriteReply(const EtcdWriteResult& result) : result_(result) {}

  // Returns false if the outcome does not fit the request. Headers get only a revision, and that of a Txn not even
  // that, as in etcd's nested responses.
  bool Fill(const etcdserverpb::RequestOp& request, etcdserverpb::ResponseOp& response);
  // They point into the response.
  std::vector<ReplyPart>& parts() { return parts_; }
  bool changed_keys() const { return changed_keys_; }

 private:
  bool FillTxn(const etcdserverpb::TxnRequest& request, etcdserverpb::TxnResponse& response);

  const EtcdWriteResult& result_;
  bool changed_keys_ = false;
  int txns_ = 0;
  int operations_ = 0;
  std::vector<ReplyPart> parts_;
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_WRITE_REPLY_H_
