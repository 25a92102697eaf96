#include "kvstore/etcd/model/validation.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/limits.h"
#include "kvstore/keyspace/keyspace_name.h"

namespace troupe::etcd {
namespace {

// The keys that a list of operations may write. It rejects the same overlaps as etcd, which overlooks two: a range
// that is open at its end, and a nested put that a later nested Txn deletes.
class BranchWrites {
 public:
  // Returns false for a duplicate key.
  bool Collect(const google::protobuf::RepeatedPtrField<etcdserverpb::RequestOp>& operations) {
    for (const etcdserverpb::RequestOp& operation : operations) {
      if (!operation.has_request_delete_range()) continue;
      const etcdserverpb::DeleteRangeRequest& range = operation.request_delete_range();
      AddDeletion(range.key(), range.range_end().empty() ? range.key() + '\0' : range.range_end());
    }
    for (const etcdserverpb::RequestOp& operation : operations) {
      if (operation.has_request_txn() && !AddNested(operation.request_txn())) return false;
    }
    for (const etcdserverpb::RequestOp& operation : operations) {
      if (operation.has_request_put() && !AddPut(operation.request_put().key())) return false;
    }
    return true;
  }

 private:
  bool AddNested(const etcdserverpb::TxnRequest& txn) {
    BranchWrites success, failure;
    if (!success.Collect(txn.success()) || !failure.Collect(txn.failure())) return false;
    // Only one branch runs, so the two may overlap.
    success.puts_.merge(failure.puts_);
    for (const std::string_view key : success.puts_) {
      if (!AddPut(key)) return false;
    }
    for (const BranchWrites* branch : {&success, &failure}) {
      for (const auto& [begin, end] : branch->deletions_) AddDeletion(begin, end);
    }
    return true;
  }

  bool AddPut(std::string_view key) {
    const auto after = deletions_.upper_bound(key);
    return (after == deletions_.begin() || std::prev(after)->second <= key) && puts_.insert(key).second;
  }

  void AddDeletion(std::string_view begin, std::string end) {
    if (end <= begin) return;
    auto next = deletions_.upper_bound(begin);
    if (next != deletions_.begin() && std::prev(next)->second >= begin) begin = (--next)->first;
    for (; next != deletions_.end() && next->first <= end; next = deletions_.erase(next))
      end = std::max(end, next->second);
    deletions_[begin] = std::move(end);
  }

  std::set<std::string_view> puts_;
  std::map<std::string_view, std::string> deletions_;  // disjoint ranges, from begin to end
};

absl::Status CheckRequestSize(const google::protobuf::MessageLite& request) {
  return request.ByteSizeLong() > kMaxEtcdRequestBytes ? kRequestTooLarge() : absl::OkStatus();
}

size_t CountSteps(const etcdserverpb::TxnRequest& txn) {
  size_t steps = txn.compare_size();
  for (const auto* branch : {&txn.success(), &txn.failure()}) {
    for (const etcdserverpb::RequestOp& operation : *branch) steps += 1 + CountSteps(operation.request_txn());
  }
  return steps;
}

absl::Status ValidateLists(const etcdserverpb::TxnRequest& txn);

absl::Status ValidateOperation(const etcdserverpb::RequestOp& operation) {
  if (operation.has_request_range()) return Validate(operation.request_range());
  if (operation.has_request_put()) return Validate(operation.request_put());
  if (operation.has_request_delete_range()) return Validate(operation.request_delete_range());
  if (operation.has_request_txn()) return ValidateLists(operation.request_txn());
  return kKeyNotFound();
}

absl::Status ValidateLists(const etcdserverpb::TxnRequest& txn) {
  for (const etcdserverpb::Compare& compare : txn.compare()) {
    if (compare.key().empty()) return kKeyNotProvided();
  }
  for (const auto* branch : {&txn.success(), &txn.failure()}) {
    for (const etcdserverpb::RequestOp& operation : *branch) {
      if (absl::Status valid = ValidateOperation(operation); !valid.ok()) return valid;
    }
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status Validate(const etcdserverpb::RangeRequest& request) {
  if (request.key().empty()) return kKeyNotProvided();
  const bool sortable = etcdserverpb::RangeRequest::SortOrder_IsValid(request.sort_order()) &&
                        etcdserverpb::RangeRequest::SortTarget_IsValid(request.sort_target());
  return sortable ? CheckRequestSize(request) : kInvalidSortOption();
}

absl::Status Validate(const etcdserverpb::PutRequest& request) {
  if (request.key().empty()) return kKeyNotProvided();
  if (request.ignore_value() && !request.value().empty()) return kValueProvided();
  if (request.ignore_lease() && request.lease() != 0) return kLeaseProvided();
  return request.key().size() > kMaxEtcdKeyBytes ? kRequestTooLarge() : CheckRequestSize(request);
}

absl::Status Validate(const etcdserverpb::DeleteRangeRequest& request) {
  return request.key().empty() ? kKeyNotProvided() : CheckRequestSize(request);
}

absl::Status Validate(const etcdserverpb::TxnRequest& request) {
  if (CountSteps(request) > kMaxNestedTxnSteps) return kTooManyOperations();
  if (absl::Status valid = ValidateLists(request); !valid.ok()) return valid;
  if (!BranchWrites().Collect(request.success()) || !BranchWrites().Collect(request.failure())) return kDuplicateKey();
  return CheckRequestSize(request);
}

size_t ParsedOverheadBytes(const etcdserverpb::TxnRequest& request) { return 256 * CountSteps(request); }

bool IsReadOnly(const etcdserverpb::TxnRequest& request) {
  const auto reads = [](const etcdserverpb::RequestOp& operation) {
    if (operation.has_request_txn()) return IsReadOnly(operation.request_txn());
    return !operation.has_request_put() && !operation.has_request_delete_range();
  };
  return std::all_of(request.success().begin(), request.success().end(), reads) &&
         std::all_of(request.failure().begin(), request.failure().end(), reads);
}

absl::Status CheckKeyspaceName(std::string_view name) {
  if (IsKeyspaceName(name)) return absl::OkStatus();
  return absl::InvalidArgumentError("a keyspace's name has 1 to 63 letters, digits and hyphens");
}

}  // namespace troupe::etcd
