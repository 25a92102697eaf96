#include "kvstore/etcd/write_reply.h"

#include <utility>

namespace troupe::etcd {

bool WriteReply::Fill(const etcdserverpb::RequestOp& request, etcdserverpb::ResponseOp& response) {
  if (request.has_request_txn()) return FillTxn(request.request_txn(), *response.mutable_response_txn());
  if (operations_ == result_.outcome().operations_size()) return false;
  const EtcdOutcome::Operation& operation = result_.outcome().operations(operations_++);
  if (request.has_request_put() || operation.count() > 0) changed_keys_ = true;
  etcdserverpb::RangeRequest range;
  if (request.has_request_range()) {
    response.mutable_response_range()->mutable_header()->set_revision(operation.revision());
    range = request.request_range();
  } else if (request.has_request_put()) {
    response.mutable_response_put()->mutable_header()->set_revision(operation.revision());
    if (!request.request_put().prev_kv() || operation.count() == 0) return true;
    range.set_key(request.request_put().key());
  } else {
    response.mutable_response_delete_range()->mutable_header()->set_revision(operation.revision());
    response.mutable_response_delete_range()->set_deleted(operation.count());
    if (!request.request_delete_range().prev_kv() || operation.count() == 0) return true;
    range.set_key(request.request_delete_range().key());
    range.set_range_end(request.request_delete_range().range_end());
  }
  parts_.push_back({std::move(range), &response, operation.before(), result_.head().incarnation()});
  return true;
}

bool WriteReply::FillTxn(const etcdserverpb::TxnRequest& request, etcdserverpb::TxnResponse& response) {
  if (txns_ == result_.outcome().succeeded_size()) return false;
  response.mutable_header();
  response.set_succeeded(result_.outcome().succeeded(txns_++));
  for (const etcdserverpb::RequestOp& operation : response.succeeded() ? request.success() : request.failure()) {
    if (!Fill(operation, *response.add_responses())) return false;
  }
  return true;
}

}  // namespace troupe::etcd
