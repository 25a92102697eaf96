#include "server/etcd/key_needs.h"

#include <cstdint>
#include <string>

#include "kvstore/etcd/model/rows.h"
#include "server/etcd/queue_keys.h"

namespace troupe::etcd {
namespace {

KeyBounds OneKey(const std::string& key) { return BoundsOfRange(key, ""); }

KeyBounds AllCandidates(const std::string& name) {
  etcdserverpb::RangeRequest range;
  SelectCandidates(name, range);
  return BoundsOfRange(range.key(), range.range_end());
}

// A candidate reads the queue, and writes its own key. Without a lease it gets a new one, so its key may be any.
KeyNeeds NeedsOfCandidate(const std::string& name, int64_t lease) {
  return {.read = {AllCandidates(name)},
          .write = {lease == 0 ? AllCandidates(name) : OneKey(CandidateKey(name, lease))}};
}

void AddNeeds(const KeyNeeds& more, KeyNeeds& needs) {
  needs.read.insert(needs.read.end(), more.read.begin(), more.read.end());
  needs.write.insert(needs.write.end(), more.write.begin(), more.write.end());
}

// The previous values of a write are a read.
KeyNeeds NeedsOfWrite(const KeyBounds& keys, bool returns_previous) {
  KeyNeeds needs{.write = {keys}};
  if (returns_previous) needs.read.push_back(keys);
  return needs;
}

void AddNeedsOfTxn(const etcdserverpb::TxnRequest& txn, KeyNeeds& needs) {
  for (const etcdserverpb::Compare& compare : txn.compare()) {
    needs.read.push_back(BoundsOfRange(compare.key(), compare.range_end()));
  }
  for (const auto* branch : {&txn.success(), &txn.failure()}) {
    for (const etcdserverpb::RequestOp& operation : *branch) {
      if (operation.has_request_range()) AddNeeds(KeyNeedsOf(operation.request_range()), needs);
      if (operation.has_request_put()) AddNeeds(KeyNeedsOf(operation.request_put()), needs);
      if (operation.has_request_delete_range()) AddNeeds(KeyNeedsOf(operation.request_delete_range()), needs);
      if (operation.has_request_txn()) AddNeedsOfTxn(operation.request_txn(), needs);
    }
  }
}

}  // namespace

KeyNeeds KeyNeedsOf(const etcdserverpb::RangeRequest& request) {
  return {.read = {BoundsOfRange(request.key(), request.range_end())}};
}

KeyNeeds KeyNeedsOf(const etcdserverpb::PutRequest& request) {
  return NeedsOfWrite(OneKey(request.key()), request.prev_kv());
}

KeyNeeds KeyNeedsOf(const etcdserverpb::DeleteRangeRequest& request) {
  return NeedsOfWrite(BoundsOfRange(request.key(), request.range_end()), request.prev_kv());
}

KeyNeeds KeyNeedsOf(const etcdserverpb::TxnRequest& request) {
  KeyNeeds needs;
  AddNeedsOfTxn(request, needs);
  return needs;
}

KeyNeeds KeyNeedsOf(const v3lockpb::LockRequest& request) { return NeedsOfCandidate(request.name(), request.lease()); }

KeyNeeds KeyNeedsOf(const v3lockpb::UnlockRequest& request) { return {.write = {OneKey(request.key())}}; }

KeyNeeds KeyNeedsOf(const v3electionpb::CampaignRequest& request) {
  return NeedsOfCandidate(request.name(), request.lease());
}

// These two compare the leader's key before they write it.
KeyNeeds KeyNeedsOf(const v3electionpb::ProclaimRequest& request) {
  return {.read = {OneKey(request.leader().key())}, .write = {OneKey(request.leader().key())}};
}

KeyNeeds KeyNeedsOf(const v3electionpb::ResignRequest& request) {
  return {.read = {OneKey(request.leader().key())}, .write = {OneKey(request.leader().key())}};
}

KeyNeeds KeyNeedsOf(const v3electionpb::LeaderRequest& request) { return {.read = {AllCandidates(request.name())}}; }

}  // namespace troupe::etcd
