#include "tests/progress/copied_clients.h"

#include <cstdlib>
#include <functional>
#include <iterator>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "apps/builtin/counter.h"
#include "cluster/app/app_host.h"
#include "durable/messaging/durable_topics.h"
#include "durable/messaging/state_pools.h"
#include "kvstore/leases/lease_service.h"
#include "proto/call_status.h"
#include "tests/sim/harness/actor_cluster.h"

namespace troupe::sim {
namespace {

constexpr char kCopiedName[] = "copied";

struct CopiedWrite {
  std::string target;
  // Sends one attempt, and gives the number that the write has returned.
  std::function<void(TroupeNode&, const kv::v1::RequestId&, Duration, Done<uint64_t>)> send;
  bool counts = true;  // whether that number counts the target's writes
};

// `call` sends `request` to a node, and `result` reads the number from the response.
template <typename Response, typename Request, typename Call, typename Result>
CopiedWrite WriteOf(std::string target, Request request, Call call, Result result) {
  auto send = [=](TroupeNode& node, const kv::v1::RequestId& id, Duration timeout, Done<uint64_t> done) {
    Request identified = request;
    // A CallId has the same fields.
    (void)identified.mutable_request_id()->ParseFromString(id.SerializeAsString());
    call(node, identified, timeout, [result, done = std::move(done)](absl::StatusOr<Response> response) mutable {
      response.ok() ? done(result(*response)) : done(response.status());
    });
  };
  return {std::move(target), send};
}

uint64_t UnsignedIn(const std::string& text) { return std::strtoull(text.c_str(), nullptr, 10); }

CopiedWrite IncrementKey(Random& random) {
  kv::v1::IncrementRequest request;
  request.set_key(absl::StrCat("copied/key/", random.Below(2)));
  request.set_by(1);
  return WriteOf<kv::v1::IncrementResponse>(
      request.key(), request, [](TroupeNode& node, auto&&... rest) { node.kv().Increment(std::move(rest)...); },
      [](const auto& response) { return static_cast<uint64_t>(response.value()); });
}

CopiedWrite IncrementAcrossShards(Random&) {
  kv::v1::TxnRequest request;
  for (int i = 0; i < 3; ++i) {
    kv::v1::TxnRequest::Increment& increment = *request.add_success()->mutable_increment();
    increment.set_key(absl::StrCat("copied/txn/", i));
    increment.set_by(1);
  }
  const auto common_value = [](const kv::v1::TxnResponse& response) -> absl::StatusOr<uint64_t> {
    for (const auto& result : response.results()) {
      if (result.value() != response.results(0).value()) return absl::InternalError(response.ShortDebugString());
    }
    return UnsignedIn(response.results(0).value());
  };
  return WriteOf<kv::v1::TxnResponse>(
      "transaction", request, [](TroupeNode& node, auto&&... rest) { node.kv().Txn(std::move(rest)...); },
      common_value);
}

CopiedWrite WriteBatchOfOne(Random&) {
  kv::v1::BatchWriteRequest request;
  request.set_not_atomic(true);
  request.add_writes()->set_key("copied/batch");
  request.mutable_writes(0)->set_value("v");
  const auto version = [](const kv::v1::BatchWriteResponse& response) -> absl::StatusOr<uint64_t> {
    const auto& outcome = response.outcomes(0);
    if (outcome.code() == 0) return outcome.version();
    return absl::Status(static_cast<absl::StatusCode>(outcome.code()), outcome.message());
  };
  CopiedWrite write = WriteOf<kv::v1::BatchWriteResponse>(
      "batch", request, [](TroupeNode& node, auto&&... rest) { node.kv().BatchWrite(std::move(rest)...); }, version);
  write.counts = false;
  return write;
}

CopiedWrite GrantLease(Random&) {
  kv::v1::GrantLeaseRequest request;
  request.set_ttl_ms(3'600'000);
  CopiedWrite write = WriteOf<kv::v1::GrantLeaseResponse>(
      "leases", request, [](TroupeNode& node, auto&&... rest) { node.leases().Grant(std::move(rest)...); },
      [](const auto& response) { return response.lease(); });
  write.counts = false;
  return write;
}

CopiedWrite AskActor(Random&) {
  counter::v1::Add add;
  add.set_n(1);
  return WriteOf<actor::v1::Reply>(
      "actor", CallTo("counter:copied", add),
      [](TroupeNode& node, auto&&... rest) { node.app_host().router().Ask(std::move(rest)...); },
      [](const actor::v1::Reply& reply) {
        counter::v1::Value sum;
        return static_cast<uint64_t>(sum.ParseFromString(reply.protobuf()) ? sum.value() : 0);
      });
}

CopiedWrite AppendToTopic(Random&) {
  messaging::v1::AppendRequest request;
  request.set_topic(kCopiedName);
  request.add_messages()->set_data("same");
  return WriteOf<messaging::v1::AppendResponse>(
      "topic", request, [](TroupeNode& node, auto&&... rest) { node.durable_topics().Append(std::move(rest)...); },
      [](const auto& response) { return response.sequence(); });
}

CopiedWrite AddInPool(Random&) {
  messaging::v1::UpdateStateRequest request;
  request.set_pool(kCopiedName);
  request.add_operations()->add_path("n");
  request.mutable_operations(0)->set_add_json("1");
  return WriteOf<messaging::v1::UpdateStateResponse>(
      "pool", request, [](TroupeNode& node, auto&&... rest) { node.state_pools().UpdateState(std::move(rest)...); },
      [](const auto& response) { return UnsignedIn(response.sums_json(0)); });
}

constexpr CopiedWrite (*kCopiedWrites[])(Random&) = {IncrementKey, IncrementAcrossShards, WriteBatchOfOne, GrantLease,
                                                     AskActor,     AppendToTopic,         AddInPool};

CopyLedger::Memory NewMemory(Random& random) { return {.client = {random.Next(), random.Next()}}; }

// The nonce is not part of the memory: the operating system gives each copy other bits.
kv::v1::RequestId NextId(CopyLedger::Memory& memory, Random& random) {
  kv::v1::RequestId id;
  id.set_client(EncodeClientId(memory.client));
  id.set_sequence(++memory.sequence);
  id.set_first_unacked(memory.sequence);
  id.set_nonce(random.Next());
  return id;
}

bool PromisesNoEffect(const absl::Status& error) {
  if (const auto details = CallErrorOf(error)) return details->delivery() == actor::v1::CallError::NOT_DELIVERED;
  return absl::IsUnavailable(error) || absl::IsResourceExhausted(error) || absl::IsAlreadyExists(error);
}

Task<uint64_t> SendAttempt(Caller& caller, const CopiedWrite& write, const kv::v1::RequestId& id) {
  uint64_t result = 0;
  Future<void> sent = caller.AtNode([&](TroupeNode& node, const Caller::Finish& finish) {
    write.send(node, id, caller.environment().Timeout(), [&result, finish](const absl::StatusOr<uint64_t>& answer) {
      finish(answer.status(), [&] { result = answer.value_or(0); });
    });
  });
  const absl::Status status = co_await std::move(sent);
  if (!status.ok()) co_return status;
  co_return result;
}

// Gives kUnknown if the ID is refused after an attempt that may have been applied.
Task<uint64_t> SendLikeSdk(Caller& caller, const CopiedWrite& write, CopyLedger& ledger) {
  CopyLedger::Memory& memory = ledger.memories.at(caller.OwnKey());
  kv::v1::RequestId id = NextId(memory, caller.random());
  std::optional<uint64_t> lost;  // the result of an attempt whose answer did not reach the client
  for (bool in_doubt = false;;) {
    const absl::StatusOr<uint64_t> result = co_await SendAttempt(caller, write, id);
    if (result.ok() && lost.value_or(*result) != *result) {
      co_return absl::InternalError(absl::StrCat("a write returned ", *lost, ", and its retry ", *result));
    }
    if (absl::IsInternal(result.status()) || (result.ok() && caller.random().PerMille(850))) co_return result;
    if (result.ok()) lost = *result;
    in_doubt |= result.ok() || !PromisesNoEffect(result.status());
    if (absl::IsAlreadyExists(result.status())) {
      ++ledger.refusals;
      memory = NewMemory(caller.random());
      if (in_doubt) co_return absl::UnknownError("refused after an attempt in doubt");
      id = NextId(memory, caller.random());
    }
    co_await caller.Sleep(absl::Milliseconds(caller.random().Below(100)));
  }
}

}  // namespace

Task<absl::Status> PrepareCopiedClients(Caller& caller) {
  messaging::v1::CreateTopicRequest topic;
  topic.set_topic(kCopiedName);
  const auto create_topic = [&topic](TroupeNode& node, auto timeout, auto done) {
    node.durable_topics().CreateTopic(topic, timeout, std::move(done));
  };
  Task<messaging::v1::CreateTopicResponse> creating_topic =
      caller.Retry<messaging::v1::CreateTopicResponse>(create_topic);
  const auto has_topic = co_await std::move(creating_topic);
  if (!has_topic.ok()) co_return has_topic.status();
  messaging::v1::CreateStatePoolRequest pool;
  pool.set_pool(kCopiedName);
  pool.set_initial_json(R"({"n": 0})");
  const auto create_pool = [&pool](TroupeNode& node, auto timeout, auto done) {
    node.state_pools().CreateStatePool(pool, timeout, std::move(done));
  };
  Task<messaging::v1::CreateStatePoolResponse> creating_pool =
      caller.Retry<messaging::v1::CreateStatePoolResponse>(create_pool);
  const auto has_pool = co_await std::move(creating_pool);
  co_return has_pool.status();
}

Task<absl::Status> WriteAsCopy(Caller& caller, CopyLedger& ledger) {
  Random& random = caller.random();
  CopyLedger::Memory& memory = ledger.memories.try_emplace(caller.OwnKey(), NewMemory(random)).first->second;
  if (random.PerMille(500)) {
    memory = std::next(ledger.memories.begin(), static_cast<int>(random.Below(ledger.memories.size())))->second;
    // The copy may be from a moment before the original's last writes.
    memory.sequence -= random.Below(std::min<uint64_t>(memory.sequence, 2) + 1);
  }
  const CopiedWrite write = kCopiedWrites[random.Below(std::size(kCopiedWrites))](random);
  CopyLedger::Target& target = ledger.targets[write.target];
  ++target.writes;
  const absl::StatusOr<uint64_t> result = co_await SendLikeSdk(caller, write, ledger);
  if (!result.ok()) co_return absl::IsUnknown(result.status()) ? absl::OkStatus() : result.status();
  if (!target.results.insert(*result).second) {
    co_return absl::InternalError(
        absl::StrCat("two acknowledged writes to ", write.target, " both returned ", *result));
  }
  if (write.counts && *result > target.writes) {
    co_return absl::InternalError(
        absl::StrCat(target.writes, " writes to ", write.target, " had ", *result, " effects"));
  }
  co_return absl::OkStatus();
}

}  // namespace troupe::sim
