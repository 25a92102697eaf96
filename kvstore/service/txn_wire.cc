#include "kvstore/service/txn_wire.h"

#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/slots.h"
#include "kvstore/keyspace/validation.h"
#include "kvstore/replica/commands/transaction.h"
#include "kvstore/service/kv_wire.h"
#include "kvstore/service/request_identity.h"
#include "kvstore/service/txn_writer.h"

namespace troupe {
namespace {

using kv::v1::TxnRequest;

absl::StatusOr<TxnStep::Relation> RelationOf(TxnRequest::Compare::Relation relation) {
  switch (relation) {
    case TxnRequest::Compare::EQUAL:
      return TxnStep::Relation::kEqual;
    case TxnRequest::Compare::NOT_EQUAL:
      return TxnStep::Relation::kNotEqual;
    case TxnRequest::Compare::LESS:
      return TxnStep::Relation::kLess;
    case TxnRequest::Compare::GREATER:
      return TxnStep::Relation::kGreater;
    default:
      return absl::InvalidArgumentError(absl::StrCat("a comparison has the unknown relation ", relation));
  }
}

absl::StatusOr<WriteKey> StepOf(const TxnRequest::Compare& compare) {
  if (compare.target_case() == TxnRequest::Compare::TARGET_NOT_SET) {
    return absl::InvalidArgumentError("a comparison needs a version, a value or a number; a missing key has version 0");
  }
  const absl::StatusOr<TxnStep::Relation> relation = RelationOf(compare.relation());
  if (!relation.ok()) return relation.status();
  if (compare.has_number()) {
    return WriteKey{.key = compare.key(),
                    .condition = Condition::IfValue(absl::StrCat(compare.number())),
                    .step = {.relation = *relation, .as_numbers = true}};
  }
  return WriteKey{
      .key = compare.key(),
      .condition = compare.has_value() ? Condition::IfValue(compare.value()) : Condition::IfVersion(compare.version()),
      .step = {.relation = *relation}};
}

absl::StatusOr<WriteKey> StepOf(const TxnRequest::Operation& operation) {
  switch (operation.kind_case()) {
    case TxnRequest::Operation::kGet:
      return WriteKey{.key = operation.get().key(), .step = {.action = TxnStep::Action::kRead}};
    case TxnRequest::Operation::kPut: {
      const TxnRequest::Put& put = operation.put();
      return WriteKey{.key = put.key(), .value = put.value(), .ttl_ms = put.ttl_ms(), .lease = put.lease()};
    }
    case TxnRequest::Operation::kDelete: {
      const std::string& key = operation.delete_().key();
      if (!operation.delete_().prefix()) return WriteKey{.key = key};
      if (SlotOfPrefix(key).has_value())
        return WriteKey{.key = key, .step = {.action = TxnStep::Action::kDeletePrefix}};
      return absl::InvalidArgumentError(
          absl::StrCat("the prefix ", KeyForPeople(key),
                       " has no complete {tag}, so its keys are in many shards; use DeleteRange, which is not atomic"));
    }
    case TxnRequest::Operation::kIncrement:
      return WriteKey{.key = operation.increment().key(), .add = operation.increment().by()};
    case TxnRequest::Operation::KIND_NOT_SET:
      break;
  }
  return absl::InvalidArgumentError("an operation is empty; set one of get, put, delete and increment");
}

template <typename Items>
absl::Status AddSteps(const Items& items, TxnStep::Role role, std::vector<WriteKey>& steps) {
  for (const auto& item : items) {
    absl::StatusOr<WriteKey> step = StepOf(item);
    if (!step.ok()) return step.status();
    step->step.role = role;
    steps.push_back(*std::move(step));
  }
  return absl::OkStatus();
}

absl::Status CheckSteps(const WriteKeys& transaction) {
  if (replica::HasAction(transaction, TxnStep::Action::kDeletePrefix) && !HasOneTag(transaction)) {
    return absl::InvalidArgumentError(
        "a transaction that deletes a prefix needs the same {tag}, the first text in braces, in all its keys, as in "
        "{cart}/items/ and {cart}/total");
  }
  size_t bytes = 0;
  for (const WriteKey& step : transaction.writes) {
    const std::string_view value = step.value.has_value() ? *step.value : std::string_view();
    absl::Status valid = ValidateWrite(step.key, value, step.ttl_ms, step.condition);
    valid.Update(CheckLeaseAndTtl(step.lease, step.ttl_ms));
    if (!valid.ok()) return valid;
    bytes += step.key.size() + value.size() + step.condition.value.size();
  }
  if (bytes <= kMaxPageBytes) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("the transaction has ", bytes, " bytes of keys and values; at most ",
                                                 kMaxPageBytes, " are allowed"));
}

void FillResult(const StepSummary& step, WriteOutcome& outcome, kv::v1::TxnResponse::Result& result) {
  result.set_shard(outcome.shard);
  result.set_revision(outcome.revision);
  if (outcome.is_read && outcome.before.has_value()) {
    result.set_exists(true);
    result.set_value(std::move(outcome.before->value));
    result.set_version(outcome.before->version);
  } else if (step.deletes) {
    result.set_deleted(outcome.before.has_value() ? 1 : 0);
  } else {
    result.set_version(outcome.version);
    result.set_deleted(outcome.deleted);
  }
  if (!step.add.has_value()) return;
  int64_t before = 0;
  if (outcome.before.has_value()) (void)absl::SimpleAtoi(outcome.before->value, &before);
  result.set_value(absl::StrCat(before + *step.add));
}

}  // namespace

absl::StatusOr<WriteKeys> TransactionOf(const TxnRequest& request) {
  const int count = request.compare_size() + request.success_size() + request.failure_size();
  if (count == 0 || std::cmp_greater(count, kMaxTxnSteps)) {
    return absl::InvalidArgumentError(
        absl::StrCat("a transaction has 1 to ", kMaxTxnSteps, " comparisons and operations, not ", count));
  }
  WriteKeys transaction;
  transaction.writes.reserve(static_cast<size_t>(count));
  absl::Status valid = AddSteps(request.compare(), TxnStep::Role::kCompare, transaction.writes);
  if (valid.ok()) valid = AddSteps(request.success(), TxnStep::Role::kOnSuccess, transaction.writes);
  if (valid.ok()) valid = AddSteps(request.failure(), TxnStep::Role::kOnFailure, transaction.writes);
  if (valid.ok()) valid = CheckSteps(transaction);
  if (valid.ok()) valid = IdentifyWrite(IdIn(request), transaction);
  if (!valid.ok()) return valid;
  return transaction;
}

std::vector<StepSummary> SummarizeSteps(const WriteKeys& transaction) {
  std::vector<StepSummary> steps;
  steps.reserve(transaction.writes.size());
  for (const WriteKey& write : transaction.writes) {
    steps.push_back(
        {write.step, write.add, write.step.action == TxnStep::Action::kWrite && !write.value && !write.add});
  }
  return steps;
}

kv::v1::TxnResponse TxnResponseOf(const std::vector<StepSummary>& steps, std::vector<WriteOutcome> outcomes) {
  TxnStep::Role branch = TxnStep::Role::kOnSuccess;
  kv::v1::TxnResponse response;
  // The comparisons come first.
  for (size_t i = 0; i < steps.size(); ++i) {
    const TxnStep::Role role = steps[i].step.role;
    if (role == TxnStep::Role::kCompare && !outcomes[i].condition_held) branch = TxnStep::Role::kOnFailure;
    if (role == branch) FillResult(steps[i], outcomes[i], *response.add_results());
  }
  response.set_succeeded(branch == TxnStep::Role::kOnSuccess);
  response.set_shard(outcomes.front().shard);
  response.set_revision(outcomes.front().revision);
  return response;
}

}  // namespace troupe
