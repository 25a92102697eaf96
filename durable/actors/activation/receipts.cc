#include "durable/actors/activation/receipts.h"

#include <xxhash.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/reserved_types.h"
#include "durable/actors/retry_policy.h"
#include "kvstore/keyspace/request_id.h"

namespace troupe::durable {
namespace {

// Upper bounds for what the head needs besides the outcomes.
constexpr size_t kBytesPerClient = 56;
constexpr size_t kBytesPerReceipt = 25;

uint64_t HashOfMessage(const pb::OwnerCall& owner_call) {
  const actor::v1::Call& call = owner_call.call();
  const std::string& payload = call.has_json() ? call.json() : call.protobuf();
  const auto form = static_cast<uint64_t>(owner_call.kind()) << 1 | static_cast<uint64_t>(call.has_protobuf());
  return XXH3_64bits_withSeed(payload.data(), payload.size(),
                              XXH3_64bits_withSeed(call.message().data(), call.message().size(), form));
}

// An idempotency key is shared by clients on purpose, so only a receipt under a request ID has this.
Fingerprint FingerprintOf(const pb::OwnerCall& owner_call) {
  const actor::v1::Call& call = owner_call.call();
  const std::string& key = call.idempotency_key();
  return Fingerprint::OfHash(
      XXH3_64bits_withSeed(key.data(), key.size(), HashOfMessage(owner_call) ^ call.request_id().nonce()));
}

ReceiptSearch IdInUse(const ActorRecord& record) {
  return {.result = Undelivered(CallError::REQUEST_ID_IN_USE,
                                record.name() + " has had another call with this request ID, or the ID has been "
                                                "acknowledged: a retry must repeat its call byte for byte")};
}

ReceiptSearch DamagedReceipt(const ActorRecord& record) {
  return {.result = CallFailure(CallError::SUSPENDED, CallError::MAYBE_DELIVERED,
                                record.name() + " has a receipt for this call that cannot be parsed")};
}

ReceiptSearch FoundReceipt(const ActorRecord& record, const std::string& bytes) {
  pb::TurnOutcome outcome;
  if (!outcome.ParseFromString(bytes)) return DamagedReceipt(record);
  return {.result = ResultOfOutcome(std::move(outcome))};
}

enum class ReceiptId : uint8_t { kRequestId, kIdempotencyKey };

std::string ReceiptKey(const ActorRecord& record, const actor::v1::Call& call, ReceiptId by) {
  return by == ReceiptId::kRequestId ? record.keys().Receipt(call.request_id())
                                     : record.keys().Idempotency(call.idempotency_key());
}

ReceiptSearch FindReceiptRow(ActorRecord& record, const pb::OwnerCall& call, ReceiptId by) {
  const ActorRecord::Row* const bytes = record.Fetch(ReceiptKey(record, call.call(), by));
  if (bytes == nullptr || !bytes->has_value()) return {.waits = bytes == nullptr};
  pb::ExpiringRow row;
  if (!row.ParseFromString(**bytes)) return DamagedReceipt(record);
  if (row.fingerprint() == HashOfMessage(call) && FingerprintOf(call).MayEqual({row.request_fingerprint()})) {
    return FoundReceipt(record, row.outcome());
  }
  if (by == ReceiptId::kRequestId) return IdInUse(record);
  return {.result = Undelivered(CallError::DUPLICATE,
                                record.name() + " has had another message with this idempotency key: a retry must "
                                                "repeat its call byte for byte, also as an ask or a tell")};
}

// Drops what no retry can ask for any more, and gives the size of the rest.
size_t PruneReceipts(pb::ActorHead& head, const actor::v1::CallId& id, const ActorTime& now) {
  auto& clients = *head.mutable_receipts();
  const auto expired = [&](const pb::ClientReceipts& client) {
    return now.IsOlder(client.written(), kReceiptRetention);
  };
  clients.erase(std::remove_if(clients.begin(), clients.end(), expired), clients.end());
  size_t bytes = 0;
  for (pb::ClientReceipts& client : clients) {
    auto& receipts = *client.mutable_receipts();
    if (client.client() == id.client() && id.first_unacked() > client.first_unacked()) {
      client.set_first_unacked(id.first_unacked());
      const auto kept = std::partition(receipts.pointer_begin(), receipts.pointer_end(),
                                       [&](const auto* receipt) { return receipt->sequence() >= id.first_unacked(); });
      const auto count = static_cast<int>(kept - receipts.pointer_begin());
      receipts.DeleteSubrange(count, receipts.size() - count);
    }
    bytes += kBytesPerClient;
    for (const pb::ClientReceipts::Receipt& receipt : receipts) bytes += kBytesPerReceipt + receipt.outcome().size();
  }
  return bytes;
}

void StoreInHead(pb::ActorHead& head, const pb::OwnerCall& call, std::string outcome, const ActorTime& now) {
  const actor::v1::CallId& id = call.call().request_id();
  const auto found = std::ranges::find(*head.mutable_receipts(), id.client(), &pb::ClientReceipts::client);
  pb::ClientReceipts& client = found == head.mutable_receipts()->end() ? *head.add_receipts() : *found;
  client.set_client(id.client());
  client.set_first_unacked(std::max(client.first_unacked(), id.first_unacked()));
  *client.mutable_written() = now.Stamp();
  pb::ClientReceipts::Receipt& receipt = *client.add_receipts();
  receipt.set_sequence(id.sequence());
  receipt.set_outcome(std::move(outcome));
  receipt.set_fingerprint(FingerprintOf(call).bits);
}

}  // namespace

void ForgetReceiptRows(ActorRecord& record, const actor::v1::Call& call) {
  record.Forget(ReceiptKey(record, call, ReceiptId::kRequestId));
  if (!call.idempotency_key().empty()) record.Forget(ReceiptKey(record, call, ReceiptId::kIdempotencyKey));
}

ReceiptSearch FindReceipt(ActorRecord& record, const pb::OwnerCall& call, const ActorTime& now) {
  if (!call.call().idempotency_key().empty()) {
    if (ReceiptSearch found = FindReceiptRow(record, call, ReceiptId::kIdempotencyKey); !found.is_new()) return found;
  }
  const actor::v1::CallId& id = call.call().request_id();
  const pb::ActorHead& head = record.head();
  const auto client = std::ranges::find(head.receipts(), id.client(), &pb::ClientReceipts::client);
  if (client != head.receipts().end()) {
    const auto receipt = std::ranges::find(client->receipts(), id.sequence(), &pb::ClientReceipts::Receipt::sequence);
    if (receipt != client->receipts().end()) {
      const bool is_retry = FingerprintOf(call).MayEqual({receipt->fingerprint()});
      return is_retry ? FoundReceipt(record, receipt->outcome()) : IdInUse(record);
    }
    if (id.sequence() < client->first_unacked()) return IdInUse(record);
  }
  const bool spilled = head.has_last_spill() && !now.IsOlder(head.last_spill(), kReceiptRetention);
  return spilled ? FindReceiptRow(record, call, ReceiptId::kRequestId) : ReceiptSearch();
}

bool MayDisplace(const actor::v1::CallId& earlier, const actor::v1::CallId& later) {
  const bool is_other_call = earlier.sequence() == later.sequence() && earlier.nonce() != later.nonce();
  return (is_other_call || earlier.first_unacked() > later.sequence()) && earlier.client() == later.client();
}

void StoreReceipt(ActorRecord& record, const pb::OwnerCall& call, const pb::TurnOutcome& outcome, const ActorTime& now,
                  bool undecodable) {
  pb::ActorHead& head = record.mutable_head();
  std::string bytes = outcome.SerializeAsString();
  // What a topic has refused, it may accept once its limits are raised.
  const bool transient = outcome.has_failure() &&
                         (undecodable || IsTransientCode(static_cast<absl::StatusCode>(outcome.failure().code())) ||
                          TypeOfActor(record.name()) == kTopicActorType);
  const ReceiptId by =
      call.call().idempotency_key().empty() || transient ? ReceiptId::kRequestId : ReceiptId::kIdempotencyKey;
  if (by == ReceiptId::kRequestId) {
    const actor::v1::CallId& id = call.call().request_id();
    if (PruneReceipts(head, id, now) + kBytesPerClient + kBytesPerReceipt + bytes.size() <= kMaxInlineReceiptBytes) {
      return StoreInHead(head, call, std::move(bytes), now);
    }
    *head.mutable_last_spill() = now.Stamp();
  }
  pb::ExpiringRow row;
  *row.mutable_written() = now.Stamp();
  row.set_outcome(std::move(bytes));
  row.set_fingerprint(HashOfMessage(call));
  if (by == ReceiptId::kRequestId) row.set_request_fingerprint(FingerprintOf(call).bits);
  record.Put(ReceiptKey(record, call.call(), by), row.SerializeAsString());
}

}  // namespace troupe::durable
