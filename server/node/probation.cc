#include "server/node/probation.h"

#include <algorithm>
#include <variant>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

bool ExpectsMemberAt(const std::string& address, const swim::Message& message) {
  if (std::holds_alternative<swim::Ping>(message.body)) return true;
  const auto* sync = std::get_if<swim::Sync>(&message.body);
  if (sync == nullptr || sync->answer) return false;
  // The table need not list the address: after a restart, the sender knows a missing member only as a seed.
  return std::ranges::none_of(sync->table, [&](const swim::Update& row) {
    return row.node.address == address && row.state == swim::State::kLeft;
  });
}

}  // namespace

void Probation::OnMinute() {
  const bool awaits_admission = elected && elected_cluster.empty();
  if (undecided() && !awaits_admission) --minutes_left;
}

void Probation::OnGossip(const NodeIdentity& self, const swim::Message& message) {
  // Until an elected node is admitted, it cannot tell its own cluster from another.
  if (!undecided() || self.cluster_id.empty() || message.cluster_id.empty() || message.from.id == self.id) return;
  if (elected) elected_cluster = self.cluster_id;
  if (message.cluster_id == self.cluster_id) {
    if (!elected) minutes_left = 0;
  } else if (ExpectsMemberAt(self.address, message)) {
    claimed_by = message.from.address;
  }
}

void Probation::OnHeartbeat(const NodeIdentity& self, const std::string& cluster_id, const std::string& sender) {
  if (!undecided() || self.cluster_id.empty() || cluster_id.empty()) return;
  if (elected) elected_cluster = self.cluster_id;
  if (cluster_id != self.cluster_id) claimed_by = sender;
}

std::optional<swim::Message> ReplyFromQuarantine(const NodeIdentity& self, const swim::Message& message) {
  swim::Message reply;
  reply.cluster_id = self.cluster_id;
  reply.from = {self.run(), self.address};
  if (std::holds_alternative<swim::JoinRequest>(message.body)) {
    reply.body = swim::JoinAnswer{
        .refusal = absl::StrCat(self.name, " at ", self.address, " is quarantined: another cluster claims it"),
        .final = false,
        .table = {{.node = message.from, .from = ""}}};
    return reply;
  }
  const auto* sync = std::get_if<swim::Sync>(&message.body);
  if (sync == nullptr || sync->answer || message.cluster_id == self.cluster_id) return std::nullopt;
  reply.body = swim::Sync{.table = {{.node = reply.from, .from = ""}}, .answer = true};
  return reply;
}

}  // namespace troupe
