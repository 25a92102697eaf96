// Which node gets a call of a session, and what follows when the node refuses it or does not answer.
#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "clients/cpp/internal/calls/failover_policy.h"
#include "clients/cpp/internal/calls/sessions.h"
#include "clients/cpp/kv_api.h"
#include "proto/rpc_status.h"

namespace troupe {
namespace {

// A node that is silent for so long may have frozen, and another one can serve the call. The time doubles with each
// try.
constexpr Duration kPatience = absl::Milliseconds(300);
// A node that could not be reached is left alone for a time that doubles up to the second one.
constexpr Duration kAvoid = absl::Milliseconds(100);
constexpr Duration kAvoidAtMost = absl::Seconds(10);
// During a large transfer in either direction, the node sends something more often than this.
constexpr Duration kTransferGap = absl::Milliseconds(250);
constexpr Duration kTryAgain = absl::Milliseconds(20);
constexpr Duration kPauseAtMost = absl::Seconds(1);
constexpr Duration kMaxTimeForRefusal = absl::Milliseconds(500);

// An outcome has no room for details, so this adds the one that IsIdInUse looks for.
absl::Status StatusOfOutcome(const kv::v1::BatchWriteResponse::Outcome& outcome) {
  return AsRefusal(StatusFromWire(outcome.code(), outcome.message()));
}

// Leaves in the batch only the writes whose ID was refused. `done` later gets their outcomes among the others.
void KeepOnlyRefusedWrites(kv::v1::BatchWriteRequest& request, kv::v1::BatchWriteResponse& response,
                           Sessions::Done& done) {
  std::vector<int> positions;
  google::protobuf::RepeatedPtrField<kv::v1::BatchWriteRequest::Write> refused;
  for (int i = 0; i < std::min(response.outcomes_size(), request.writes_size()); ++i) {
    if (!IsIdInUse(StatusOfOutcome(response.outcomes(i)))) continue;
    positions.push_back(i);
    refused.Add()->Swap(request.mutable_writes(i));
  }
  request.mutable_writes()->Swap(&refused);
  Sessions::Answer whole;
  whole.mutable_batch_write()->Swap(&response);
  done = [positions = std::move(positions), whole = std::move(whole),
          done = std::move(done)](absl::StatusOr<Sessions::Answer> rest) mutable {
    if (rest.ok() && rest->batch_write().outcomes_size() != std::ssize(positions)) {
      rest = absl::UnknownError("the node's answer has the wrong number of outcomes");
    }
    for (int i = 0; i < std::ssize(positions); ++i) {
      auto& outcome = *whole.mutable_batch_write()->mutable_outcomes(positions[static_cast<size_t>(i)]);
      if (rest.ok()) {
        outcome = rest->batch_write().outcomes(i);
      } else {
        outcome.set_code(rest.status().raw_code());
        outcome.set_message(std::string(rest.status().message()));
      }
    }
    done(std::move(whole));
  };
}

std::string Text(Duration duration) { return absl::FormatDuration(absl::Trunc(duration, absl::Milliseconds(1))); }

}  // namespace

bool Sessions::UnderWay::IsOpenAt(const Node* at) const { return std::ranges::count(open_at, at) > 0; }

void Sessions::UnderWay::CloseAt(const Node* at) {
  open_at.erase(std::remove(open_at.begin(), open_at.end(), at), open_at.end());
}

Instant Sessions::UnderWay::LastStart() const {
  return deadline +
         -(writes && !maybe_done ? std::clamp((deadline - begun) / 5, kLastTry, kMaxTimeForRefusal) : kLastTry);
}

void Sessions::ForgetOtherCluster(const kv::v1::Routes& routes) {
  for (const kv::v1::Routes::Identity& listed : routes.identities()) {
    const auto same = [&](const auto& node) { return node->identity.node_id() == listed.node_id(); };
    if (!listed.node_id().empty() && std::ranges::any_of(nodes_, same)) return;
  }
  for (const std::unique_ptr<Node>& node : nodes_) {
    node->identity.Clear();
    if (node->endpoint || !node->open) continue;
    node->reconnecting = true;
    node->stream->Cancel();
  }
}

void Sessions::TakeRoutes(const Node& sender, const kv::v1::Routes& routes) {
  if (routes.nodes().empty()) return;
  if (sender.endpoint) ForgetOtherCluster(routes);
  for (const std::unique_ptr<Node>& node : nodes_) node->left = node->named;
  std::vector<Node*> nodes = {nullptr};
  for (int i = 0; i < routes.nodes_size(); ++i) {
    const bool identified = i < routes.identities_size();
    Node* const node = identified && !endpoints_only_ ? &NodeAt(routes.nodes(i)) : FindNode(routes.nodes(i));
    nodes.push_back(node);
    if (node == nullptr) continue;
    if (identified) node->identity = routes.identities(i);
    node->named = true;
    node->left = false;
  }
  // Terms of a cluster with other shards mean nothing.
  if (std::ssize(leaders_) != routes.shards_size()) leaders_.clear();
  for (const kv::v1::Routes::Shard& shard : routes.shards()) {
    Leader& known = leaders_[static_cast<uint16_t>(shard.last_slot())];
    Node* const leader = shard.leader() < nodes.size() ? nodes[shard.leader()] : nullptr;
    if (leader == nullptr) continue;
    // A restored cluster has lower terms. So a term does not count against the leader's own word, nor once the leader
    // has failed.
    const bool outdated = known.node == nullptr || known.node == &sender || known.node->left ||
                          known.node->avoid_for > absl::ZeroDuration();
    if (outdated || shard.term() >= known.term) known = {leader, shard.term()};
  }
}

Sessions::Node* Sessions::Choose(const UnderWay& call, Instant now) {
  const auto shard = leaders_.lower_bound(call.slot);
  Node* const leader = shard == leaders_.end() ? nullptr : shard->second.node;
  std::vector<Node*> candidates = {leader, answered_last_};
  for (const std::unique_ptr<Node>& node : nodes_) candidates.push_back(node.get());
  std::erase_if(candidates,
                [&](const Node* node) { return node == nullptr || node == call.node || call.IsOpenAt(node); });
  // An advertised address may never answer, so a call waits for one only if it has no alternative.
  for (Node* node : candidates) {
    if (node->left || now < node->avoid_until) continue;
    if (node->ready() || node->endpoint) return node;
    node->wanted = true;
  }
  for (Node* node : candidates) {
    if (node->ready() && !node->left) return node;
  }
  // A node that is cut off names too few others, so those that seem to have left are not forgotten.
  for (const bool left : {false, true}) {
    for (Node* node : candidates) {
      if (node->left == left && now >= node->avoid_until) return node;
    }
  }
  // All have failed of late, or are silent. Those that the call has not tried yet may still do.
  for (Node* node : candidates) {
    if (node->failed < call.round_began) return node;
  }
  return nullptr;
}

bool Sessions::Assign(uint64_t id, UnderWay& call, Instant now) {
  Node* const node = Choose(call, now);
  if (node == nullptr) {
    call.node = nullptr;
    const bool closed_early = std::ranges::any_of(nodes_, [](const auto& each) { return each->closed_early; });
    if (const auto pause = closed_early ? call.reconnects.Next() : std::nullopt;
        pause.has_value() && now + *pause < call.LastStart()) {
      call.look_at = call.round_began = now + *pause;
      return true;
    }
    call.look_at = now + kAvoid;
    // What may have been done already is worth all of the time: it would be good to know.
    return call.may_have_written() || !call.open_at.empty();
  }
  call.node = node;
  node->outbox.push_back(id);
  call.assigned = now;
  call.patience = std::max(kPatience, (node->open ? 2 : 1) * call.patience);
  // Nodes that say nothing share the time that is left to connect.
  const auto untried =
      std::count_if(nodes_.begin(), nodes_.end(), [&](const auto& n) { return n->failed < call.round_began; });
  call.connect_by = now + (call.deadline - now) / std::max<int64_t>(1, untried);
  call.look_at = node->open ? now + call.patience : std::min(call.connect_by, now + kPatience);
  return true;
}

void Sessions::RetireIfSentAway(std::unique_ptr<Node>& node, Instant now) {
  if (!node->endpoint || !node->ready() || node->calls == 0 || now - node->heard < kPatience) return;
  // A GOAWAY shows only in the channel's state.
  if (node->stream->channel()->GetState(/*try_to_connect=*/false) == GRPC_CHANNEL_READY) return;
  auto successor = std::make_unique<Node>();
  successor->address = node->address;
  successor->endpoint = true;
  successor->identity = node->identity;
  successor->named = node->named;
  successor->left = node->left;
  // An address that the cluster advertises is no balancer's, and leads to the same node again.
  if (node->named) successor->avoid_until = now + kPauseAtMost;
  if (answered_last_ == node.get()) answered_last_ = nullptr;
  for (auto& [slot, leader] : leaders_) {
    if (leader.node == node.get()) leader.node = successor.get();
  }
  for (auto& [id, call] : calls_) {
    if (call.node == node.get()) call.look_at = now;
  }
  node->retired = true;
  retired_.push_back(std::exchange(node, std::move(successor)));
}

void Sessions::LookAtCalls(Instant now, Ended& ended) {
  for (std::unique_ptr<Node>& node : nodes_) RetireIfSentAway(node, now);
  for (const std::unique_ptr<Node>& node : retired_) {
    const auto waits = [&](const auto& call) { return call.second.IsOpenAt(node.get()); };
    if (std::ranges::none_of(calls_, waits)) node->stream->Cancel();
  }
  for (auto call = calls_.begin(); call != calls_.end();) {
    const auto next = std::next(call);
    if (!LookAt(call->first, call->second, now)) End(call, WhyNoAnswer(call->second), ended);
    call = next;
  }
}

bool Sessions::LookAt(uint64_t id, UnderWay& call, Instant now) {
  if (now >= call.deadline) return false;
  if (now < call.look_at) return true;
  Node* const node = call.node;
  if (node == nullptr) return Assign(id, call, now);
  if (!node->open) return LookAtConnecting(id, call, now);
  if (!node->retired && now - node->heard < call.patience) {
    call.look_at = now + call.patience;
    return true;
  }
  // A second attempt would compete with a large message for the slow link.
  if (!node->retired && channels_->watchdog().HasReceived(node->stream->channel(), kTransferGap)) {
    call.look_at = now + kTransferGap;
    return true;
  }
  // The node has frozen or is cut off, or the call waits for a locked key.
  node->avoid_until = std::max(node->avoid_until, now + kPauseAtMost);
  if (now > call.LastStart() || Choose(call, now) == nullptr) {
    call.look_at = now + call.patience;
    return true;
  }
  return Assign(id, call, now);
}

bool Sessions::LookAtConnecting(uint64_t id, UnderWay& call, Instant now) {
  Node& node = *call.node;
  if (now < call.connect_by) {
    call.look_at = std::min(call.connect_by, now + kPatience);
    const Node* const other = Choose(call, now);
    const bool better =
        other != nullptr && (other->ready() || (other->endpoint && !node.endpoint && now >= other->avoid_until));
    if (!better) return true;
    node.avoid_until = now + kPauseAtMost;
    std::erase(node.outbox, id);
    return Assign(id, call, now);
  }
  Failed(node, absl::StrCat("no answer in ", Text(now - call.assigned)), now);
  // The stream may still be connecting for a long time. Another one takes its place when the node is needed again.
  if (node.stream != nullptr) {
    node.stream->Cancel();
    ending_.push_back(std::move(node.stream));
  }
  return Assign(id, call, now);
}

void Sessions::Failed(Node& node, std::string why, Instant now) {
  node.closed_early = false;
  node.failed = now;
  node.failure = std::move(why);
  node.avoid_for = std::clamp(2 * node.avoid_for, kAvoid, kAvoidAtMost);
  node.avoid_until = now + node.avoid_for;
}

bool Sessions::MayTryAgain(UnderWay& call, const absl::Status& error, Instant now) {
  if (!IsRetryable(error)) return false;
  call.maybe_done |= !absl::IsUnavailable(error) && !absl::IsResourceExhausted(error);
  const Duration pause = absl::IsResourceExhausted(error) ? call.backoff.PauseAfter(error) : kTryAgain;
  const bool too_late = now + pause > call.LastStart();
  if (too_late && call.open_at.empty()) return false;
  call.last_error = error;
  call.node = nullptr;
  call.look_at = too_late ? call.deadline : now + pause;
  return true;
}

void Sessions::RetryUnderNewId(UnderWay& call, Instant now) {
  call.id = ids_.Replace(*call.id);
  call.id->Fill(*IdFieldOf(call.call));
  call.partly_done = false;
  call.last_error = absl::UnavailableError("a copy of this client had used the request ID; nothing was done");
  call.node = nullptr;
  call.look_at = now;
}

std::optional<absl::Status> Sessions::AfterStreamEnd(uint64_t id, UnderWay& call, const absl::Status& why,
                                                     bool turned_away, Instant now) {
  Node& node = *std::exchange(call.node, nullptr);
  if (IsAccessError(why)) {
    if (!call.may_have_written()) return why;
    return absl::UnknownError(absl::StrCat(node.address, " ended the session before the answer (", why.message(), ")"));
  }
  // A node whose access policy is stale turns away every session. Reconnecting at once would only cost it handshakes.
  if (turned_away && channels_->uses_tls() && absl::IsUnavailable(why)) {
    node.avoid_until = std::max(node.avoid_until, now + kPauseAtMost);
    if (now + kAvoid + kLastTry > call.deadline) return call.may_have_written() ? AfterUnknown(why) : why;
    call.last_error = why;
    call.look_at = now + kAvoid;
    return std::nullopt;
  }
  if (Assign(id, call, now)) return std::nullopt;
  return WhyNoAnswer(call);
}

absl::Status Sessions::ExplainNoAnswer(const absl::Status& status) {
  std::vector<ConnectFailure> failures;
  {
    MutexLock lock(mutex_);
    for (const std::unique_ptr<Node>& node : nodes_) {
      if (!node->failure.empty()) failures.push_back({node->address, node->failure});
    }
    if (failures.size() < nodes_.size()) return status;
  }
  return channels_->Explain(std::move(failures));
}

// The whole batch goes again under its id: the shards that have done their part only answer.
bool Sessions::MayTryRestAgain(UnderWay& call, kv::v1::BatchWriteResponse& response, Instant now) {
  const bool maybe_done = call.maybe_done || !call.open_at.empty();
  const bool had_effect = call.may_have_written();
  bool again = false;
  bool id_in_use = false;
  // The outcomes of single writes have no room for a hint. The usual one holds for them, too.
  for (const auto& outcome : response.outcomes()) {
    const absl::Status status = StatusFromWire(outcome.code(), outcome.message());
    call.partly_done |= status.ok();
    id_in_use |= absl::IsAlreadyExists(status);
    again = again || (!status.ok() && MayTryAgain(call, WithRetryHint(status), now));
  }
  // If no retry is left, the outcomes that are known are worth more than waiting for a silent node.
  if (again && call.look_at < call.deadline) return true;
  if (id_in_use && !had_effect) {
    KeepOnlyRefusedWrites(*call.call.mutable_batch_write(), response, call.done);
    call.maybe_done = false;
    RetryUnderNewId(call, now);
    return true;
  }
  for (auto& outcome : *response.mutable_outcomes()) {
    const absl::Status status = StatusOfOutcome(outcome);
    // A shard that has done its part in an earlier attempt refuses it once a copy of the client has acknowledged the
    // ID.
    if (!maybe_done && !IsIdInUse(status)) continue;
    const absl::Status known = AfterUnknown(status);
    outcome.set_code(known.raw_code());
    outcome.set_message(std::string(known.message()));
  }
  return false;
}

absl::Status Sessions::WhyNoAnswer(const UnderWay& call) {
  std::vector<std::string> failures;
  for (const std::unique_ptr<Node>& node : nodes_) {
    const std::string why =
        !node->failure.empty() ? node->failure : absl::StrCat("no answer in ", Text(call.deadline - call.begun));
    failures.push_back(absl::StrCat(node->address, " (", why, ")"));
  }
  const std::string nobody = absl::StrCat("no node answers at ", absl::StrJoin(failures, ", "));
  if (call.asked.empty()) return NoNodeAnsweredError(nobody);
  if (call.may_have_written()) {
    if (!call.open_at.empty() && !call.last_error.ok()) return AfterUnknown(call.last_error);
    if (call.node == nullptr && call.open_at.empty()) {
      return ConnectionLostError(
          absl::StrCat("the connection to ", call.asked, " broke before the answer, and ", nobody));
    }
  } else if (!call.last_error.ok()) {
    return call.last_error;
  } else if (call.node == nullptr && call.open_at.empty()) {
    return NoNodeAnsweredError(nobody);
  }
  return absl::DeadlineExceededError(absl::StrCat("no answer from ",
                                                  call.open_at.empty() ? call.asked : call.open_at.back()->address,
                                                  " within ", Text(call.deadline - call.begun)));
}

}  // namespace troupe
