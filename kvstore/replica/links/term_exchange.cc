#include "kvstore/replica/links/term_exchange.h"

#include <glog/logging.h>

#include <utility>
#include <variant>

#include "kvstore/replica/links/raft_frame.h"
#include "kvstore/replica/links/raft_links.h"

namespace troupe {

std::optional<Future<raft::LogIndex>> TermExchange::Begin(ReadQuorum quorum) {
  std::optional<Future<raft::LogIndex>> confirmed = rounds_.Begin(std::move(quorum));
  cluster_.system().executor().AtEndOfTurn(shared_from_this());
  return confirmed;
}

void TermExchange::OnFrame(const std::string& peer, std::string_view frame) {
  const std::string cluster_id = cluster_.self().cluster_id;
  absl::StatusOr<TermMessage> message = DecodeTermFrame(cluster_id, frame);
  if (!message.ok()) {
    LOG_EVERY_N(WARNING, 1000) << "malformed term frame from " << peer << ": " << message.status().message();
  } else if (const auto* const request = std::get_if<TermRequest>(&*message)) {
    (void)transport_.Send(peer, Lane::kRaft, EncodeTermFrame(cluster_id, table_->Respond(*request)));
  } else {
    rounds_.OnResponse(std::get<TermResponse>(*std::move(message)), Now());
    SendRequests();
  }
}

void TermExchange::OnLost(uint32_t node) {
  rounds_.OnLost(node);
  SendRequests();
}

void TermExchange::EndOfTurn() {
  SendRequests();
  StartTimerIfNeeded();
}

void TermExchange::StartTimerIfNeeded() {
  if (timer_started_ || rounds_.idle() || timer_started_.exchange(true)) return;
  (void)cluster_.system().executor().RunAt(Now() + ReadRounds::kBackupPeriod, [weak = weak_from_this()] {
    if (const std::shared_ptr<TermExchange> self = weak.lock()) self->OnTimer();
  });
}

void TermExchange::OnTimer() {
  timer_started_ = false;
  rounds_.Tick(Now());
  SendRequests();
  StartTimerIfNeeded();
}

// A request that cannot be sent counts as lost, which the timer notices.
void TermExchange::SendRequests() {
  for (const auto& [node, request] : rounds_.TakeRequests(Now())) {
    const std::optional<Directory::Holder> holder = cluster_.Find(NodeName(node));
    if (!holder.has_value()) continue;
    (void)transport_.Send(holder->node.address, Lane::kRaft, EncodeTermFrame(cluster_.self().cluster_id, request));
  }
}

}  // namespace troupe
