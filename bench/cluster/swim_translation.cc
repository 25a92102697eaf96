#include "bench/cluster/swim_translation.h"

#include <charconv>
#include <utility>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

constexpr std::string_view kNamePrefix = "node-";

std::string SimulatedName(MemberId member) {
  return absl::StrCat(std::string(kNamePrefix), absl::Dec(member, absl::kZeroPad5));
}

void AppendToModel(const std::vector<swim::Update>& updates, ModelMessage& message) {
  for (const swim::Update& update : updates) {
    if (update.state == swim::State::kAlive && update.incarnation == 0) continue;
    message.updates.push_back({SimulatedMemberId(update.node.name), static_cast<uint8_t>(update.incarnation),
                               update.state, update.from.empty() ? message.from : SimulatedMemberId(update.from)});
  }
}

}  // namespace

swim::Node SimulatedNode(MemberId member) {
  const std::string name = SimulatedName(member);
  return {{.name = name, .id = std::string(swim::kIdBytes - name.size(), '0') + name, .generation = 1}, name + ":7101"};
}

MemberId SimulatedMemberId(const std::string& name_or_address) {
  MemberId member = 0;
  std::from_chars(name_or_address.data() + kNamePrefix.size(), name_or_address.data() + name_or_address.size(), member);
  return member;
}

swim::Message FromModel(const ModelMessage& message) {
  swim::Message real{kSimulatedClusterId, SimulatedNode(message.from), message.incarnation};
  for (const ModelUpdate& update : message.updates) {
    real.gossip.push_back(
        {SimulatedNode(update.member), update.incarnation, update.state, SimulatedName(update.accuser)});
  }
  switch (message.kind) {
    case ModelMessage::Kind::kPing:
      real.body = swim::Ping{message.seq, SimulatedName(message.to)};
      break;
    case ModelMessage::Kind::kPingRequest:
      real.body = swim::PingRequest{message.seq, SimulatedNode(message.target)};
      break;
    case ModelMessage::Kind::kAck:
      real.body = swim::Ack{message.seq};
      break;
    case ModelMessage::Kind::kNack:
      real.body = swim::Nack{message.seq};
      break;
    case ModelMessage::Kind::kGossip:
      real.body = swim::Gossip{};
      break;
    case ModelMessage::Kind::kSync:
    case ModelMessage::Kind::kSyncAnswer:
      real.body = swim::Sync{std::exchange(real.gossip, {}), message.kind == ModelMessage::Kind::kSyncAnswer};
      break;
  }
  return real;
}

ModelMessage ToModel(const swim::Message& message, MemberId to) {
  ModelMessage model{
      .to = to, .from = SimulatedMemberId(message.from.name), .incarnation = static_cast<uint8_t>(message.incarnation)};
  AppendToModel(message.gossip, model);
  if (const auto* ping = std::get_if<swim::Ping>(&message.body)) {
    model.kind = ModelMessage::Kind::kPing;
    model.seq = ping->seq;
  } else if (const auto* request = std::get_if<swim::PingRequest>(&message.body)) {
    model.kind = ModelMessage::Kind::kPingRequest;
    model.seq = request->seq;
    model.target = SimulatedMemberId(request->target.name);
  } else if (const auto* ack = std::get_if<swim::Ack>(&message.body)) {
    model.kind = ModelMessage::Kind::kAck;
    model.seq = ack->seq;
  } else if (const auto* nack = std::get_if<swim::Nack>(&message.body)) {
    model.kind = ModelMessage::Kind::kNack;
    model.seq = nack->seq;
  } else if (const auto* sync = std::get_if<swim::Sync>(&message.body)) {
    model.kind = sync->answer ? ModelMessage::Kind::kSyncAnswer : ModelMessage::Kind::kSync;
    AppendToModel(sync->table, model);
  }
  return model;
}

}  // namespace troupe
