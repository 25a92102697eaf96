#include "tests/sim/actors/bank_clients.h"

#include <glog/logging.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "durable/actors/retry_policy.h"
#include "tests/sim/actors/ledger.h"

namespace troupe::sim {
namespace {

// Adds the result of one attempt, which `maybe_delivered` has counted. Returns whether it is final.
bool RecordResult(BankCall& call, bool has_key, const durable::CallResult& result, Instant now) {
  if (result.ok()) {
    call.acknowledged = std::min(call.acknowledged, now);
    if (result->has_protobuf()) CHECK(call.statements.emplace_back().ParseFromString(result->protobuf()));
    return true;
  }
  const std::optional<CallError> error = CallErrorOf(result.status());
  CHECK(error.has_value()) << "an error without a CallError: " << result.status();
  if (error->delivery() == CallError::NOT_DELIVERED || durable::IsAfterUndoneTurn(result.status()))
    --call.maybe_delivered;
  if (error->reason() != CallError::APPLICATION) return false;
  // This attempt has no effect, but another one with the same key runs the handler again.
  if (has_key && durable::IsTransientCode(result.status().code())) {
    --call.maybe_delivered;
    return false;
  }
  call.rejected = true;
  return true;
}

}  // namespace

struct BankClients::Session {
  uint64_t client = 0;
  uint64_t sequence = 0;
  uint64_t attempt = 0;  // changes when an attempt ends

  BankCall* call = nullptr;
  actor::v1::Call request;
  uint64_t retries = 0;
};

BankClients::BankClients(ActorCluster& cluster, BankLoad load, BankHistory& history)
    : cluster_(cluster), load_(std::move(load)), history_(history), random_(cluster.simulator().StreamFor("clients")) {}

void BankClients::Start(Instant until) {
  until_ = until;
  for (running_ = 0; running_ < load_.clients;) {
    ++running_;
    NextCall(std::make_shared<Session>(Session{.client = ++last_client_}));
  }
}

test::ledger::Transfer BankClients::DrawTransfer() {
  test::ledger::Transfer transfer;
  transfer.set_id(static_cast<uint32_t>(history_.calls.size()));
  transfer.set_payee(load_.accounts[random_.Below(load_.accounts.size())]);
  transfer.set_amount(static_cast<int64_t>(1 + random_.Below(100)));
  if (random_.PerMille(400)) {
    transfer.set_route(random_.PerMille(500) ? test::ledger::Transfer::REQUEST : test::ledger::Transfer::REMINDER);
  }
  transfer.set_delay_ms(static_cast<uint32_t>(random_.Below(2000)));
  transfer.set_reply_padding(load_.reply_padding);
  return transfer;
}

void BankClients::NextCall(const std::shared_ptr<Session>& session) {
  if (cluster_.Now() >= until_) {
    --running_;
    return;
  }
  BankCall& call = history_.calls.emplace_back();
  call.account = load_.accounts[random_.Below(load_.accounts.size())];
  call.called = cluster_.Now();
  session->call = &call;
  session->retries = 0;
  if (random_.PerMille(300)) {
    session->request = CallTo(call.account, test::ledger::GetStatement());
    return Attempt(session);
  }

  test::ledger::ApprovedTransfer approved;
  test::ledger::Transfer& transfer = *approved.mutable_transfer() = DrawTransfer();
  call.tell = random_.PerMille(250);
  // A tell that fails would hold up the inbox for seconds.
  transfer.set_may_overdraw(call.tell);
  call.transfer = transfer;
  const bool needs_approval = !call.tell && random_.PerMille(100);
  session->request = needs_approval ? CallTo(call.account, approved) : CallTo(call.account, transfer);
  // The others leave the ID to the node, and so cannot retry.
  if (random_.PerMille(850)) {
    session->retries = random_.Below(8);
    ++session->sequence;
    *session->request.mutable_request_id() = CallIdOf(session->client, session->sequence, session->sequence);
    if (random_.PerMille(350)) session->request.set_idempotency_key(absl::StrCat("transfer ", transfer.id()));
  }
  Attempt(session);
}

void BankClients::Attempt(const std::shared_ptr<Session>& session) {
  const uint64_t attempt = session->attempt;
  const Duration timeout = absl::Milliseconds(random_.PerMille(300) ? 20 + random_.Below(200) : 1500);
  // A frozen node does not keep its deadlines.
  cluster_.After(timeout + absl::Milliseconds(1), [=, this] { EndAttempt(session, attempt, /*answered=*/false); });
  const std::vector<std::string> nodes = cluster_.ReadyNodes();
  if (nodes.empty()) return;
  const std::string& via = nodes[random_.Below(nodes.size())];

  BankCall* call = session->call;
  ++call->maybe_delivered;
  const bool has_key = !session->request.idempotency_key().empty();
  // The result goes through the simulator, which drops it if the node is killed. Only a live node can answer.
  auto done = [=, this, &simulator = cluster_.simulator(), number = cluster_.number(via)](durable::CallResult result) {
    simulator.At(simulator.Now(), number, Simulator::Kind::kEvent, [=, this, result = std::move(result)] {
      EndAttempt(session, attempt, RecordResult(*call, has_key, result, cluster_.Now()));
    });
  };
  if (call->tell) {
    cluster_.BeginTell(via, session->request, timeout, done);
  } else {
    cluster_.BeginAsk(via, session->request, timeout, done);
  }
}

void BankClients::EndAttempt(const std::shared_ptr<Session>& session, uint64_t attempt, bool answered) {
  if (attempt != session->attempt) return;
  ++session->attempt;
  if (session->retries == 0 || (answered && !random_.PerMille(200))) {
    return cluster_.After(UpTo(load_.pause), [=, this] { NextCall(session); });
  }
  --session->retries;
  // A client that has restarted knows only the key.
  if (!session->request.idempotency_key().empty()) {
    *session->request.mutable_request_id() = CallIdOf(++last_client_, 1, 1);
  }
  cluster_.After(UpTo(load_.pause), [=, this] { Attempt(session); });
}

}  // namespace troupe::sim
