// A transaction: comparisons, and then either the success or the failure operations, all atomically.
//
//   Txn txn;
//   txn.If(Txn::Version("bank/a") == a.version)
//       .Then(Txn::Put("bank/a", "70"), Txn::Increment("bank/b", 30))
//       .Else(Txn::Get("bank/a"));
//   absl::StatusOr<Txn::Result> result = client.Commit(txn).Wait();
//
// The keys may be in any shards. Those with the same {tag} are in one, which is faster, and is required before cluster
// version 11. kv.proto has the limits.
#ifndef TROUPE_CLIENTS_CPP_TXN_H_
#define TROUPE_CLIENTS_CPP_TXN_H_

#include <concepts>
#include <cstdint>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/time/time.h"

namespace troupe {

class Txn {
 public:
  struct Compare {
    enum class Relation { kEqual, kNotEqual, kLess, kGreater };

    std::string key;
    Relation relation = Relation::kEqual;
    std::variant<uint64_t, std::string, int64_t> target;  // a version, a value or a number
  };

  // The left side of a comparison.
  template <typename T>
  struct Operand {
    Compare operator==(T other) const { return {key, Compare::Relation::kEqual, std::move(other)}; }
    Compare operator!=(T other) const { return {key, Compare::Relation::kNotEqual, std::move(other)}; }
    Compare operator<(T other) const { return {key, Compare::Relation::kLess, std::move(other)}; }
    Compare operator>(T other) const { return {key, Compare::Relation::kGreater, std::move(other)}; }

    std::string key;
  };

  struct Operation {
    enum class Kind { kGet, kPut, kDelete, kDeletePrefix, kIncrement };

    Kind kind = Kind::kGet;
    std::string key;
    std::string value = {};
    absl::Duration ttl = {};
    uint64_t lease = 0;
    int64_t by = 0;
  };

  struct OperationResult {
    bool exists = false;   // for a get
    std::string value;     // for a get; for an increment, the sum as decimal text
    uint64_t version = 0;  // the key's version after a get, put or increment
    uint32_t deleted = 0;  // the number of keys that a delete removed
    // The key's shard, and its revision after the transaction.
    uint32_t shard = 0;
    uint64_t revision = 0;
  };

  struct Result {
    bool succeeded = false;                // whether all comparisons held
    std::vector<OperationResult> results;  // one for each operation of the branch that ran
    // The shard of the transaction's first key, and its revision after the transaction.
    uint32_t shard = 0;
    uint64_t revision = 0;
  };

  // A missing key has version 0.
  static Operand<uint64_t> Version(std::string key) { return {std::move(key)}; }
  // Values compare as bytes. For a missing key, no comparison holds.
  static Operand<std::string> Value(std::string key) { return {std::move(key)}; }
  // The value as an integer, as Increment reads it: a missing key counts as 0, and any other value fails the
  // transaction with kFailedPrecondition.
  static Operand<int64_t> Number(std::string key) { return {std::move(key)}; }
  // Holds if the key exists.
  static Compare Exists(std::string key) { return Version(std::move(key)) != 0; }
  // Holds if the key does not exist.
  static Compare Missing(std::string key) { return Version(std::move(key)) == 0; }

  // Reads a key.
  static Operation Get(std::string key) { return {Operation::Kind::kGet, std::move(key)}; }
  // With a zero `ttl`, the key never expires.
  static Operation Put(std::string key, std::string value, absl::Duration ttl = {}) {
    return {Operation::Kind::kPut, std::move(key), std::move(value), ttl};
  }
  // Writes a key that is deleted when the lease ends.
  static Operation PutWithLease(std::string key, std::string value, uint64_t lease) {
    return {Operation::Kind::kPut, std::move(key), std::move(value), {}, lease};
  }
  // Deletes a key.
  static Operation Delete(std::string key) { return {Operation::Kind::kDelete, std::move(key)}; }
  // The prefix must contain a whole {tag}, which all keys of the transaction must then have.
  static Operation DeletePrefix(std::string prefix) { return {Operation::Kind::kDeletePrefix, std::move(prefix)}; }
  // Adds to a key's integer. A missing key counts as 0.
  static Operation Increment(std::string key, int64_t by = 1) {
    return {.kind = Operation::Kind::kIncrement, .key = std::move(key), .by = by};
  }

  // Each of these appends, and may be called any number of times. Operations run in order, and see the effects of
  // earlier ones.
  Txn& If(std::same_as<Compare> auto... compares) {
    (compares_.push_back(std::move(compares)), ...);
    return *this;
  }
  // Adds operations that run if all comparisons hold.
  Txn& Then(std::same_as<Operation> auto... operations) {
    (success_.push_back(std::move(operations)), ...);
    return *this;
  }
  // Adds operations that run if a comparison does not hold.
  Txn& Else(std::same_as<Operation> auto... operations) {
    (failure_.push_back(std::move(operations)), ...);
    return *this;
  }

  // What If, Then and Else have added.
  const std::vector<Compare>& compares() const { return compares_; }
  const std::vector<Operation>& success() const { return success_; }
  const std::vector<Operation>& failure() const { return failure_; }

 private:
  std::vector<Compare> compares_;
  std::vector<Operation> success_;
  std::vector<Operation> failure_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_TXN_H_
