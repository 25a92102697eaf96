// Takes streams into use and out of it, by the rules at the top of lane_links.h.
#include <glog/logging.h>

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "cluster/transport/lane_links.h"
#include "cluster/transport/peer_check.h"

namespace troupe {
namespace {

constexpr size_t kMaxPeers = 1024;
constexpr size_t kMaxFarewellBytes = 200;
// Long enough for a peer's cancellation to arrive, and well below kDialTimeout, after which the peer would give up.
constexpr Duration kCrossing = absl::Milliseconds(300);
constexpr Duration kMaxRedial = absl::Seconds(1);
// The time that a peer has to hang up after a farewell.
constexpr Duration kGoodbye = absl::Seconds(1);

std::optional<std::string> AfterPrefix(const std::string& text, std::string_view prefix) {
  if (!text.starts_with(prefix)) return std::nullopt;
  return text.substr(prefix.size());
}

// Explains the mistake of a node that connects from another machine, but advertises a loopback address.
std::optional<std::string> LoopbackMistake(const LaneHello& hello, const RemotePeer& peer) {
  if (!IsOnLoopback(hello.address) || peer.address.empty() || IsOnLoopback(peer.address)) return std::nullopt;
  return absl::StrCat("node ", hello.name, " advertises the loopback address ", hello.address,
                      ", but needs one in --listen and --advertise that other machines can reach");
}

}  // namespace

bool LaneLinks::Take(const StreamPtr& stream, const LaneMessage& message) {
  if (stream->phase == Phase::kClosing) return false;
  switch (message.kind) {
    case LaneMessage::Kind::kFrame:
      if (stream->phase != Phase::kOpen) {
        Junk(stream, "a frame before the acceptance");
        return false;
      }
      ++stats_.frames_in;
      stats_.bytes_in += message.bytes.size();
      return true;
    case LaneMessage::Kind::kHello: {
      const bool expected = stream->phase == Phase::kDialling || stream->phase == Phase::kGreeting ||
                            stream->phase == Phase::kAsking || stream->phase == Phase::kLocating;
      std::optional<LaneHello> hello = LaneHello::Read(message.bytes);
      if (!expected || !hello) {
        Junk(stream, expected ? "a bad hello" : "a second hello");
        return false;
      }
      stream->hello = *std::move(hello);
      if (!Authenticate(stream)) return false;
      if (stream->phase == Phase::kDialling) {
        Opened(stream);
      } else if (stream->phase == Phase::kGreeting) {
        Greet(stream);
      } else if (stream->phase == Phase::kAsking) {
        Answered(stream->doubted, &stream->hello, "");
        Close(stream);
      }
      break;
    }
    case LaneMessage::Kind::kWho:
      if (stream->phase != Phase::kGreeting) {
        Junk(stream, "a probe after the handshake");
        return false;
      }
      AnswerWho(stream, message.bytes);
      break;
    case LaneMessage::Kind::kFarewell: {
      // Only the hello shows that the answer comes from a node.
      if (stream->phase == Phase::kLocating && !stream->hello.run.empty()) {
        if (const auto ip = AfterPrefix(message.bytes, kFarewellWithLocation)) {
          locations_->OnReported(stream->sought, *ip);
        }
      }
      const std::string why = absl::CEscape(message.bytes.substr(0, kMaxFarewellBytes));
      if (stream->phase == Phase::kDialling && refusal_log_.NextWithoutTimer() != 0) {
        LOG(WARNING) << stream->link << " refuses a connection: " << why;
      }
      Fail(stream, absl::StrCat(stream->link, " ended the connection: ", why));
      break;
    }
  }
  return stream->phase != Phase::kClosing;
}

bool LaneLinks::Authenticate(const StreamPtr& stream) {
  const RemotePeer& peer = stream->connection->peer();
  const absl::Status checked = CheckIsNode(tls_mode(), peer, stream->hello.name);
  if (checked.ok()) return true;
  const std::string why(checked.message());
  const std::string& who = stream->dialled ? stream->link : peer.address;
  if (refusal_log_.NextWithoutTimer() != 0) LOG(WARNING) << "refused " << who << " as a peer: " << why;
  Fail(stream, absl::StrCat(who, " is refused: ", why), why);
  return false;
}

void LaneLinks::AnswerWho(const StreamPtr& stream, const std::string& question) {
  if (tls_ != nullptr && question == kTlsQuestion) return Close(stream, kFarewellOfTlsNode);
  if (const absl::Status checked = CheckIsNode(tls_mode(), stream->connection->peer()); !checked.ok()) {
    return Refuse(stream, std::string(checked.message()));
  }
  stream->connection->Add(LaneMessage::Kind::kHello, self_.Write());
  if (const std::optional<std::string> sought = AfterPrefix(question, kLocationQuestion)) {
    const std::optional<std::string> ip = LocationFor(stream->connection->peer(), *sought);
    if (ip.has_value()) return Close(stream, kFarewellWithLocation + *ip);
  }
  Close(stream, dialer_ == nullptr ? kFarewellOfTcpLane : kFarewellOfGrpcLane);
}

std::optional<std::string> LaneLinks::LocationFor(const RemotePeer& asker, const std::string& sought) const {
  std::optional<std::string> ip = locations_->IpOf(sought);
  // Without a connection, this node may know less than the one that asks.
  if (!ip.has_value() || OpenStreamOf(sought) == nullptr) return std::nullopt;
  if (IsOnLoopback(*ip) && !IsOnLoopback(asker.address)) return std::nullopt;
  return ip;
}

LaneLinks::Link* LaneLinks::LinkFor(const std::string& address) {
  if (lane_ != Lane::kControl || links_.contains(address)) return FindOrAdd(address);
  for (const auto& [peer, way] : ways_) {
    if (way.address == address && OpenStreamOf(peer) != nullptr) return &links_.at(peer);
  }
  return FindOrAdd(address);
}

const LaneLinks::Stream* LaneLinks::OpenStreamOf(const std::string& peer) const {
  const auto link = links_.find(peer);
  const Stream* const stream = link == links_.end() ? nullptr : link->second.stream.get();
  return stream != nullptr && stream->phase == Phase::kOpen && stream->peer == peer ? stream : nullptr;
}

void LaneLinks::Opened(const StreamPtr& stream) {
  const std::string& peer = stream->hello.address;
  if (peer == self_.address) return Fail(stream, absl::StrCat(stream->link, " is this node itself"));
  const auto way = ways_.find(stream->link);
  const bool by_way = way != ways_.end() && way->second.in_use;
  // An address may be another name for whichever node answers there, unless a node is known to advertise it.
  if (peer != stream->link && (by_way || locations_->IpOf(stream->link).has_value())) {
    if (by_way) ways_.erase(way);
    if (stream->detour.has_value()) locations_->OnDetourTaken(stream->link, *stream->detour);
    return Fail(stream, absl::StrCat(stream->link, " has moved: ", peer, " answers there now"));
  }
  stream->peer = peer;
  SetPhase(*stream, Phase::kOpen);
  if (peer == stream->link) {
    proven_->Add(peer, stream->hello.run);
    if (!by_way) locations_->OnConnected(peer, stream->dial->ip());
  } else {
    if (ways_.size() < kMaxPeers) ways_.insert_or_assign(peer, Way{.address = stream->link});
    // The name may also be that of a node whose previous IP address has gone to this peer.
    Locate(stream->link);
  }
  Link& link = links_.at(stream->link);
  link.redial_after = kMinRedial;
  if (const StreamPtr held = std::exchange(link.held, nullptr)) Close(held, "the other connection is used");
  WriteSoon(*stream);
}

void LaneLinks::Greet(const StreamPtr& stream) {
  // A seed may be another name for this node, which is nobody's mistake. The hello tells the dialling end.
  if (stream->hello.run == self_.run) {
    stream->connection->Add(LaneMessage::Kind::kHello, self_.Write());
    return Close(stream, "it is the caller itself");
  }
  if (stream->hello.address == self_.address) {
    return Refuse(stream, LoopbackMistake(stream->hello, stream->connection->peer())
                              .value_or(absl::StrCat(self_.address, " is the address of ", self_.name, " itself")));
  }
  if (proven_->Has(stream->hello.address, stream->hello.run)) return Admit(stream);
  SetPhase(*stream, Phase::kDoubted);
  Ask(stream);
}

void LaneLinks::Ask(const StreamPtr& stream) {
  auto asking = std::make_shared<Stream>(*this, /*from_here=*/true);
  asking->link = stream->hello.address;
  asking->phase = Phase::kAsking;
  asking->doubted = stream;
  streams_.insert(asking);
  asking->dial_timeout = WithHandshakes(kCrossing);
  SetTimer(asking, asking->dial_timeout);
  // The peer is known to speak the protocol that it came with. With TLS the TCP framing is cheaper to set up.
  LaneDial::Options options;
  if (stream->connection->peer().tls) {
    options.tls = tls_.get();
  } else if (stream->connection->protocol() == LaneProtocol::kGrpc) {
    options.dialer = dialer_.get();
  }
  Connect(asking, asking->link, options, {LaneMessage::Kind::kWho, ""});
}

void LaneLinks::Answered(const StreamPtr& stream, const LaneHello* answer, const std::string& reason) {
  if (stream->phase != Phase::kDoubted || !running_) return;
  const LaneHello& claim = stream->hello;
  if (answer != nullptr && answer->run == claim.run) {
    proven_->Add(claim.address, claim.run);
    locations_->OnNameAnswered(claim.address);
    return Admit(stream);
  }
  // If a node on another machine is on loopback, whoever else has that address is not at fault.
  const std::optional<std::string> mistake = LoopbackMistake(claim, stream->connection->peer());
  // A node that goes by another host name does not dispute the claim. It may have got the claimant's previous IP
  // address.
  const bool stale_name =
      answer != nullptr && answer->address != claim.address && CanMove(answer->address) && CanMove(claim.address);
  if (answer != nullptr && !stale_name) {
    return Refuse(stream, mistake.value_or(absl::StrCat(claim.address, " is the address of node ", answer->name,
                                                        "; give node ", claim.name, " its own with --advertise")));
  }
  if (const Stream* const holder = OpenStreamOf(claim.address); holder != nullptr && holder->hello.run != claim.run) {
    return Refuse(stream, mistake.value_or(absl::StrCat("node ", holder->hello.name, " is connected as ", claim.address,
                                                        ", where nobody answers now")));
  }
  if (unreachable_log_.NextWithoutTimer() != 0) {
    const std::string cause = stale_name ? absl::StrCat(claim.address, " leads to node ", answer->name) : reason;
    LOG(WARNING) << mistake.value_or(absl::StrCat("node ", claim.name,
                                                  " advertises an address at which this node cannot reach it: ", cause))
                 << (CanMove(claim.address) ? "; it is dialled at " + stream->connection->peer().address + " instead"
                                            : "; only the connections that it makes itself are used");
  }
  Admit(stream);
  locations_->OnNameFailed(claim.address);
}

void LaneLinks::Refuse(const StreamPtr& stream, const std::string& why) {
  if (refusal_log_.NextWithoutTimer() != 0) LOG(WARNING) << "refused a connection of another node: " << why;
  Close(stream, why);
}

void LaneLinks::Admit(const StreamPtr& stream) {
  const std::string& peer = stream->hello.address;
  Link* link = FindOrAdd(peer);
  if (link == nullptr) return Close(stream, "too many peers");
  stream->link = stream->peer = peer;
  locations_->OnConnected(peer, stream->connection->peer().address);
  if (link->stream == nullptr || !link->stream->dialled || peer < self_.address) return Adopt(*link, stream);
  if (const StreamPtr older = std::exchange(link->held, stream)) Close(older);
  SetPhase(*stream, Phase::kHeld);
  SetTimer(stream, kCrossing);
}

void LaneLinks::Adopt(Link& link, const StreamPtr& stream) {
  const StreamPtr replaced = std::exchange(link.stream, stream);
  const StreamPtr held = std::exchange(link.held, nullptr);
  if (held != nullptr && held != stream) Close(held);
  if (replaced != nullptr) {
    NoteLoss(*replaced, nullptr);
    replaced->reason = absl::StrCat(stream->link, " has reconnected");
    Close(replaced);
  }
  SetPhase(*stream, Phase::kOpen);
  link.redial_after = kMinRedial;
  stream->connection->Add(LaneMessage::Kind::kHello, self_.Write());
  WriteSoon(*stream);
}

void LaneLinks::Fail(const StreamPtr& stream, const std::string& reason, const std::string& farewell) {
  if (stream->phase == Phase::kDialling) {
    ++stats_.failed_dials;
    Link& link = links_.at(stream->link);
    link.redial_at = EventLoop::Now() + link.redial_after;
    link.redial_after = std::min(2 * link.redial_after, kMaxRedial);
    link.failure = reason;
    if (stream->detour.has_value()) {
      locations_->OnDetourFailed(stream->link, *stream->detour);
    } else {
      locations_->OnNameFailed(stream->link);
      if (const auto way = ways_.find(stream->link); way != ways_.end()) way->second.in_use = !way->second.in_use;
    }
    if (stream->hello.run != self_.run) Locate(stream->link);
  }
  Break(stream, reason, farewell);
}

void LaneLinks::Break(const StreamPtr& stream, const std::string& reason, const std::string& farewell) {
  const Phase phase = stream->phase;
  if (phase == Phase::kClosing) return;
  stream->reason = reason;
  Close(stream, farewell);
  if (phase == Phase::kAsking) return Answered(stream->doubted, nullptr, reason);
  if (phase == Phase::kGreeting || phase == Phase::kDoubted || phase == Phase::kLocating) return;
  Link& link = links_.at(stream->link);
  if (phase == Phase::kHeld) {
    link.held = nullptr;
    return;
  }
  link.stream = nullptr;
  if (link.held != nullptr && running_) {
    NoteLoss(*stream, nullptr);
    return Adopt(link, StreamPtr(link.held));
  }
  NoteLoss(*stream, &link.waiting);
  link.waiting.Clear();
  if (link.held == nullptr && link.redial_at <= EventLoop::Now()) Forget(links_.find(stream->link));
}

void LaneLinks::NoteLoss(Stream& stream, const LaneQueue* dropped) {
  if (dropped != nullptr && !dropped->empty()) {
    stream.loss = FrameLoss{.through = dropped->last_number(), .first_unsent = dropped->first_number(), .reason = {}};
  } else if (stream.last_written != 0) {
    stream.loss = FrameLoss{.through = stream.last_written, .first_unsent = stream.last_written + 1, .reason = {}};
  }
}

void LaneLinks::Junk(const StreamPtr& stream, const std::string& what) {
  if (stream->phase == Phase::kClosing) return;
  ++stats_.junk;
  const std::string from = stream->link.empty() ? "a peer" : stream->link;
  if (const uint64_t line = junk_log_.NextWithoutTimer()) {
    LOG(WARNING) << "closed a connection: " << from << " sent malformed data: " << what << " (the " << line
                 << ". time)";
  }
  Fail(stream, absl::StrCat(from, " sent malformed data: ", what), what);
}

void LaneLinks::Close(const StreamPtr& stream, const std::string& farewell) {
  SetPhase(*stream, Phase::kClosing);
  if (!farewell.empty() && stream->connection != nullptr && !stream->writing) {
    stream->connection->Add(LaneMessage::Kind::kFarewell, farewell);
    stream->connection->Flush();
    if (running_) {
      // What the peer still sends is read and dropped until it hangs up: a connection that is closed with unread bytes
      // is reset, and the peer would not hear the farewell.
      stream->connection->EndWrites();
      return SetTimer(stream, kGoodbye);
    }
  }
  if (stream->connection != nullptr) stream->connection->Shutdown();
  loop_->Post([this, stream] { Finish(stream); });
}

void LaneLinks::SetPhase(Stream& stream, Phase phase) {
  if (stream.phase == Phase::kGreeting && !stream.untrusted) --greeting_;
  const bool grpc = stream.connection != nullptr && stream.connection->protocol() == LaneProtocol::kGrpc;
  if (stream.phase == Phase::kOpen) {
    --stats_.connections;
    if (grpc) --stats_.grpc_connections;
  }
  stream.phase = phase;
  if (phase == Phase::kOpen) {
    ++stats_.connections;
    if (grpc) ++stats_.grpc_connections;
  }
}

void LaneLinks::SetTimer(const StreamPtr& stream, Duration after) {
  loop_->PostAfter(after, [weak = std::weak_ptr(stream), phase = stream->phase] {
    if (const StreamPtr here = weak.lock()) here->links.OnTimer(here, phase);
  });
}

LaneLinks::Link* LaneLinks::FindOrAdd(const std::string& peer) {
  const auto found = links_.find(peer);
  if (found != links_.end()) return &found->second;
  if (links_.size() >= kMaxPeers) {
    // Links that only remember when to dial again make room first.
    for (auto link = links_.begin(); link != links_.end();) {
      const auto here = link++;
      if (here->second.stream == nullptr && here->second.redial_at <= EventLoop::Now()) Forget(here);
    }
  }
  if (links_.size() >= kMaxPeers) return nullptr;
  return &links_.try_emplace(peer, queue_limits_).first->second;
}

void LaneLinks::Forget(std::map<std::string, Link>::iterator link) {
  stats_.dropped_full += link->second.waiting.dropped_full();
  stats_.dropped_late += link->second.waiting.dropped_late();
  links_.erase(link);
}

}  // namespace troupe
