#include "clients/cpp/internal/calls/request_wire.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace troupe {
namespace {

kv::v1::TxnRequest::Compare::Relation RelationToWire(Txn::Compare::Relation relation) {
  using Wire = kv::v1::TxnRequest::Compare;
  switch (relation) {
    case Txn::Compare::Relation::kEqual:
      break;
    case Txn::Compare::Relation::kNotEqual:
      return Wire::NOT_EQUAL;
    case Txn::Compare::Relation::kLess:
      return Wire::LESS;
    case Txn::Compare::Relation::kGreater:
      return Wire::GREATER;
  }
  return Wire::EQUAL;
}

void FillOperation(const Txn::Operation& operation, kv::v1::TxnRequest::Operation& wire) {
  using Kind = Txn::Operation::Kind;
  switch (operation.kind) {
    case Kind::kGet:
      return wire.mutable_get()->set_key(operation.key);
    case Kind::kPut:
      wire.mutable_put()->set_key(operation.key);
      wire.mutable_put()->set_value(operation.value);
      wire.mutable_put()->set_ttl_ms(ToMillis(operation.ttl));
      return wire.mutable_put()->set_lease(operation.lease);
    case Kind::kDelete:
    case Kind::kDeletePrefix:
      wire.mutable_delete_()->set_key(operation.key);
      return wire.mutable_delete_()->set_prefix(operation.kind == Kind::kDeletePrefix);
    case Kind::kIncrement:
      wire.mutable_increment()->set_key(operation.key);
      return wire.mutable_increment()->set_by(operation.by);
  }
}

}  // namespace

uint64_t ToMillis(absl::Duration duration) {
  return static_cast<uint64_t>(
      std::max<int64_t>(0, absl::ToInt64Milliseconds(absl::Ceil(duration, absl::Milliseconds(1)))));
}

KvApi::KeyValue TakeEntry(kv::v1::Entry& wire) {
  return {std::move(*wire.mutable_key()),
          std::move(*wire.mutable_value()),
          wire.version(),
          wire.shard(),
          wire.revision(),
          absl::Milliseconds(wire.ttl_ms()),
          wire.lease()};
}

Txn::Result TakeTxnResult(kv::v1::TxnResponse& wire) {
  Txn::Result result{.succeeded = wire.succeeded(), .results = {}, .shard = wire.shard(), .revision = wire.revision()};
  for (kv::v1::TxnResponse::Result& each : *wire.mutable_results()) {
    result.results.push_back({each.exists(), std::move(*each.mutable_value()), each.version(), each.deleted(),
                              each.shard(), each.revision()});
  }
  return result;
}

absl::StatusOr<kv::v1::TxnRequest> TxnToWire(const Txn& txn) {
  const auto negative_ttl = [](const Txn::Operation& operation) { return operation.ttl < absl::ZeroDuration(); };
  if (std::ranges::any_of(txn.success(), negative_ttl) || std::ranges::any_of(txn.failure(), negative_ttl)) {
    return absl::InvalidArgumentError("the TTL of a put is negative");
  }
  kv::v1::TxnRequest request;
  for (const Txn::Compare& compare : txn.compares()) {
    kv::v1::TxnRequest::Compare& wire = *request.add_compare();
    wire.set_key(compare.key);
    wire.set_relation(RelationToWire(compare.relation));
    if (const auto* version = std::get_if<uint64_t>(&compare.target)) {
      wire.set_version(*version);
    } else if (const auto* number = std::get_if<int64_t>(&compare.target)) {
      wire.set_number(*number);
    } else {
      wire.set_value(std::get<std::string>(compare.target));
    }
  }
  for (const Txn::Operation& operation : txn.success()) FillOperation(operation, *request.add_success());
  for (const Txn::Operation& operation : txn.failure()) FillOperation(operation, *request.add_failure());
  return request;
}

std::string AnyKeyOf(const Txn& txn) {
  if (!txn.compares().empty()) return txn.compares().front().key;
  if (!txn.success().empty()) return txn.success().front().key;
  return txn.failure().empty() ? "" : txn.failure().front().key;
}

}  // namespace troupe
