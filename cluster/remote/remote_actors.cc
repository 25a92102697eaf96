#include "cluster/remote/remote_actors.h"

#include <glog/logging.h>

#include <algorithm>
#include <limits>

#include "absl/strings/str_cat.h"
#include "actor/executor/outside_batch.h"
#include "cluster/health/capacity.h"
#include "cluster/remote/remote_cell.h"
#include "cluster/remote/wire_status.h"

namespace troupe {
namespace {

constexpr size_t kMaxQuestions = 65536;
// Ids of far actors lie above those of all local ones, so that one actor can watch both kinds.
constexpr uint64_t kFirstRemoteId = uint64_t{1} << 63;
// The longest timeout that a peer may ask for; no deadline of ours is longer.
constexpr Duration kMaxTimeoutOfPeers = absl::Hours(1);
// The most bytes that the details of one error have together. They always fit into a frame.
constexpr size_t kMaxErrorDetails = 1 << 20;
constexpr Capacity kRemoteAsks{.what = "asks to other nodes",
                               .remedy = "send fewer at once, or shorten their timeouts"};

// The first number of a run's questions. Each run has numbers of its own, so that an answer to a question of the run
// before, at the same address, matches no question of this one. A run has 2^44 numbers, and they repeat after 2^20
// runs.
uint64_t FirstAsk(uint64_t generation) { return (generation << 44) | 1; }

absl::StatusOr<std::string> TakeResult(internal::v1::Answer& answer) {
  if (answer.code() == 0) return std::move(*answer.mutable_payload());
  absl::Status status = FromWireStatus(answer.code(), answer.message());
  for (const internal::v1::StatusDetail& detail : answer.details()) {
    status.SetPayload(detail.type_url(), absl::Cord(detail.value()));
  }
  return status;
}

}  // namespace

RemoteActors::RemoteActors(ActorSystem& system, const MessageTable& messages, Transport& transport, JunkCounter& junk,
                           const NodeIdentity& self)
    : system_(system),
      messages_(messages),
      transport_(transport),
      junk_(junk),
      self_(self),
      runs_(transport),
      next_ask_(FirstAsk(self.generation)),
      next_id_(kFirstRemoteId) {}

RemoteActors::~RemoteActors() = default;

internal::v1::ActorFrame RemoteActors::NewFrame() const {
  internal::v1::ActorFrame frame;
  MutexLock lock(mutex_);
  SetSender(frame);
  return frame;
}

void RemoteActors::SetSender(internal::v1::ActorFrame& frame) const {
  frame.set_takes_runs(true);
  frame.set_cluster_id(self_.cluster_id);
  frame.set_from_id(self_.id);
  frame.set_from_generation(self_.generation);
}

void RemoteActors::SetSelf(const NodeIdentity& self) {
  MutexLock lock(mutex_);
  if (self.generation != self_.generation) next_ask_ = FirstAsk(self.generation);
  self_ = self;
  runs_.EndAll();
}

ActorId RemoteActors::NewId() { return ActorId{next_id_++}; }

std::shared_ptr<Cell> RemoteActors::CellOf(const swim::Node& node, uint64_t actor, const std::string& name) {
  std::shared_ptr<RemoteCell> moved;
  std::shared_ptr<RemoteCell> cell;
  {
    MutexLock lock(mutex_);
    std::weak_ptr<RemoteCell>& known = cells_[{node.id, node.generation, actor}];
    cell = known.lock();
    if (cell == nullptr || cell->node() != node) {
      moved = std::move(cell);
      cell = std::make_shared<RemoteCell>(*this, NewId(), node, actor, name);
      known = cell;
    }
  }
  // Its watches end now, since nothing will find this cell again to end them later.
  if (moved != nullptr) moved->OnTerminated(absl::UnavailableError(absl::StrCat("node ", node.name, " has moved")));
  return cell;
}

// What goes out to other nodes.

absl::Status RemoteActors::CheckReachable(const swim::Node& node) const {
  MutexLock lock(mutex_);
  return CheckReachableLocked(node);
}

absl::Status RemoteActors::CheckReachableLocked(const swim::Node& node) const {
  auto latest = latest_.find(node.name);
  if (latest != latest_.end() && latest->second > node.generation) {
    return absl::UnavailableError(absl::StrCat("node ", node.name, " has restarted since"));
  }
  if (dead_.contains(node.name)) return absl::UnavailableError(absl::StrCat("node ", node.name, " is dead"));
  return absl::OkStatus();
}

absl::Status RemoteActors::Send(const swim::Node& to, const internal::v1::ActorFrame& frame) {
  absl::Status reachable = CheckReachable(to);
  if (!reachable.ok()) return reachable;
  return transport_.Send(to.address, Lane::kActors, frame.SerializeAsString()).status();
}

void RemoteActors::SendWatch(const swim::Node& to, internal::v1::ActorFrame frame) {
  if (Send(to, frame).ok()) return;
  MutexLock lock(mutex_);
  shaken_.insert(to.address);
}

absl::StatusOr<uint64_t> RemoteActors::SendMessage(const swim::Node& to, OutgoingMessage& message) {
  if (absl::Status reachable = CheckReachableLocked(to); !reachable.ok()) return reachable;
  if (const std::optional<uint64_t> shared = runs_.Append(to, message)) return *shared;
  const bool large = message.payload.size() > kMaxReusedFrameBytes;
  thread_local internal::v1::ActorFrame frame;
  frame.Clear();
  SetSender(frame);
  internal::v1::Deliver& deliver = *frame.mutable_deliver();
  deliver.mutable_to()->set_actor(message.actor);
  deliver.mutable_to()->set_node_id(to.id);
  deliver.mutable_to()->set_generation(to.generation);
  deliver.set_message(message.name);
  deliver.set_payload(std::move(message.payload));
  deliver.set_ask(message.ask);
  deliver.set_timeout_micros(message.timeout_micros);
  absl::StatusOr<uint64_t> sent = transport_.Send(to.address, Lane::kActors, frame.SerializeAsString());
  if (sent.ok()) runs_.Sent(to.address, *sent, frame);
  if (large) frame = {};
  return sent;
}

absl::Status RemoteActors::SendTell(const swim::Node& to, OutgoingMessage& message) {
  const OutsideBatch batch;  // so that a thread which is no worker writes after it has released the lock
  MutexLock lock(mutex_);
  return SendMessage(to, message).status();
}

absl::Status RemoteActors::SendQuestion(const swim::Node& to, OutgoingMessage& message, Question question) {
  absl::Status refused;
  {
    const OutsideBatch batch;
    MutexLock lock(mutex_);
    message.ask = next_ask_++;
    kRemoteAsks.Report(questions_.size(), kMaxQuestions);
    const absl::StatusOr<uint64_t> sent =
        questions_.size() < kMaxQuestions
            ? SendMessage(to, message)
            : absl::ResourceExhaustedError("too many remote asks in flight; try again in a moment");
    refused = sent.status();
    if (sent.ok()) {
      question.frame = *sent;
      questions_.emplace_hint(questions_.end(), message.ask, std::move(question));
    }
  }
  if (!refused.ok()) {
    refused = absl::Status(refused.code(), absl::StrCat(*question.asked, " cannot be asked: ", refused.message()));
    question.reply(refused);
  }
  return refused;
}

bool RemoteActors::SendFrame(const std::string& peer, const internal::v1::ActorFrame& frame) {
  absl::StatusOr<uint64_t> sent = transport_.Send(peer, Lane::kActors, frame.SerializeAsString());
  // Whatever waits for this frame ends at its deadline.
  if (!sent.ok()) VLOG(1) << "a frame to " << peer << " was not sent: " << sent.status().message();
  if (sent.ok() && frame.has_answer()) {
    MutexLock lock(mutex_);
    runs_.Sent(peer, *sent, frame);
  }
  return sent.ok();
}

// What comes in from other nodes.

bool RemoteActors::NoteSender(const std::string& peer, const internal::v1::ActorFrame& frame) {
  MutexLock lock(mutex_);
  // A node that is in no cluster yet has no peers, and takes no frame.
  if (self_.cluster_id.empty() || frame.cluster_id() != self_.cluster_id) return false;
  runs_.Received(peer, frame);
  return true;
}

void RemoteActors::OnReusedFrame(const std::string& peer, internal::v1::ActorFrame& frame) {
  if (!NoteSender(peer, frame)) frame.Clear();
  if (frame.has_deliver() || frame.has_answer()) return OnRun(peer, frame);
  switch (frame.kind_case()) {
    case internal::v1::ActorFrame::kWatch:
      return OnWatch(peer, frame.watch());
    case internal::v1::ActorFrame::kTerminated:
      return OnTerminated(peer, frame.terminated());
    case internal::v1::ActorFrame::kStop:
      return OnStop(peer, frame.stop());
    default:
      return junk_.Count(peer, "a frame of another cluster, or of a kind that is not known here");
  }
}

bool RemoteActors::IsForThisRun(const internal::v1::ActorRef& ref) const {
  MutexLock lock(mutex_);
  return ref.node_id() == self_.id && ref.generation() == self_.generation;
}

void RemoteActors::OnRun(const std::string& peer, internal::v1::ActorFrame& frame) {
  const internal::v1::Deliver& first = frame.deliver();
  Recipient recipient{frame.has_deliver() && IsForThisRun(first.to()), first.to().actor(), &first.message()};
  if (frame.has_deliver()) {
    LookUp(recipient);
    OnDeliver(peer, recipient, first.payload(), first.ask(), first.timeout_micros());
  } else {
    OnAnswer(peer, frame.answer().ask(), TakeResult(*frame.mutable_answer()));
  }
  for (const internal::v1::NextInFrame& next : frame.more()) {
    if (next.is_answer()) {
      OnAnswer(peer, next.ask(), next.payload());
      continue;
    }
    if (!frame.has_deliver()) return junk_.Count(peer, "a message in a frame that names no receiver");
    if (next.has_message() || next.actor() != recipient.actor) {
      recipient.actor = next.actor();
      if (next.has_message()) recipient.message = &next.message();
      LookUp(recipient);
    }
    OnDeliver(peer, recipient, next.payload(), next.ask(), next.timeout_micros());
  }
}

void RemoteActors::LookUp(Recipient& recipient) const {
  recipient.cell = recipient.in_this_run ? system_.Find(ActorId{recipient.actor}) : nullptr;
  if (recipient.cell != nullptr)
    recipient.make = messages_.FindInbound(recipient.cell->actor_type(), *recipient.message);
}

void RemoteActors::OnDeliver(const std::string& peer, const Recipient& recipient, const std::string& payload,
                             uint64_t ask, uint64_t timeout_micros) {
  const auto here = [this] {
    MutexLock lock(mutex_);
    return self_.name;
  };
  auto refuse = [&](const absl::Status& status) {
    if (ask != 0) return SendAnswer(peer, ask, status);
    VLOG(1) << "a message from " << peer << " was dropped: " << status.message();
  };
  if (!recipient.in_this_run) {
    return refuse(absl::UnavailableError(absl::StrCat("node ", here(), " has restarted since; nothing was done")));
  }
  LocalCell* const cell = recipient.cell.get();
  if (cell == nullptr) return refuse(absl::UnavailableError(absl::StrCat("the actor on ", here(), " has terminated")));
  if (recipient.make == nullptr) {
    const std::string name = recipient.message->substr(0, 100);
    junk_.Count(peer, absl::StrCat("a message of the unknown type ", name));
    return refuse(absl::UnimplementedError(absl::StrCat(cell->label(), " on ", here(), " knows no message ", name)));
  }
  Executor& executor = system_.executor();
  Instant deadline = Instant::Never();
  WireReply reply;
  if (ask != 0) {
    deadline = executor.Now() + std::min(absl::Microseconds(static_cast<int64_t>(
                                             std::min<uint64_t>(timeout_micros, std::numeric_limits<int64_t>::max()))),
                                         kMaxTimeoutOfPeers);
    reply = [this, peer, ask](absl::StatusOr<std::string> result) { SendAnswer(peer, ask, result); };
  }
  absl::StatusOr<std::unique_ptr<Envelope>> envelope = recipient.make(payload, executor, deadline, std::move(reply));
  if (!envelope.ok()) {
    junk_.Count(peer, std::string(envelope.status().message()));
    return refuse(envelope.status());
  }
  cell->Deliver(*std::move(envelope));
}

void RemoteActors::OnStop(const std::string& peer, const internal::v1::StopActor& stop) {
  if (!IsForThisRun(stop.actor())) return;
  std::shared_ptr<LocalCell> cell = system_.Find(ActorId{stop.actor().actor()});
  if (cell == nullptr) return;
  // A peer can hold addresses only of actors that take messages from other nodes.
  if (!messages_.Exposes(cell->actor_type())) return junk_.Count(peer, "a stop of an actor that takes no messages");
  cell->Stop();
}

void RemoteActors::SendAnswer(const std::string& peer, uint64_t ask, const absl::StatusOr<std::string>& result) {
  if (result.ok()) {
    MutexLock lock(mutex_);
    if (runs_.AppendAnswer(peer, ask, *result)) return;
  }
  internal::v1::ActorFrame frame = NewFrame();
  internal::v1::Answer& answer = *frame.mutable_answer();
  answer.set_ask(ask);
  absl::Status status = result.status();
  if (result.ok() && result->size() + 1024 > kMaxFrameBytes) {
    status = AnswerLostError(
        absl::StrCat("the answer has ", result->size(), " bytes, more than a frame between nodes may have"));
  }
  if (status.ok()) {
    answer.set_payload(*result);
  } else {
    answer.set_code(static_cast<int32_t>(status.code()));
    answer.set_message(ToWireText(status.message()));
    size_t room = kMaxErrorDetails;
    status.ForEachPayload([&](absl::string_view url, const absl::Cord& value) {
      if (url.size() + value.size() > room || !IsUtf8(std::string(url))) return;
      room -= url.size() + value.size();
      internal::v1::StatusDetail& detail = *answer.add_details();
      detail.set_type_url(std::string(url));
      detail.set_value(std::string(value));
    });
  }
  if (SendFrame(peer, frame) || !status.ok() || answer.payload().size() <= kSmallFrameBytes) return;
  // There is always room for a word, so that the asker need not wait for his deadline to learn this.
  SendAnswer(peer, ask,
             AnswerLostError("the send queue to this node has no space for the reply; try again in a moment"));
}

void RemoteActors::OnAnswer(const std::string& peer, uint64_t ask, absl::StatusOr<std::string> result) {
  Question question;
  {
    MutexLock lock(mutex_);
    auto found = questions_.find(ask);
    // The asker has given up, or `peer` is not the node that was asked.
    if (found == questions_.end() || found->second.peer != peer) return;
    question = std::move(found->second);
    questions_.erase(found);
  }
  question.reply(std::move(result));
}

void RemoteActors::OnLost(const std::string& peer, const FrameLoss& loss) {
  std::vector<std::pair<Question, bool>> lost;
  {
    MutexLock lock(mutex_);
    shaken_.insert(peer);
    for (auto it = questions_.begin(); it != questions_.end();) {
      Question& question = it->second;
      if (question.peer != peer || question.frame > loss.through) {
        ++it;
        continue;
      }
      const bool unsent = question.frame >= loss.first_unsent;
      lost.emplace_back(std::move(question), unsent);
      it = questions_.erase(it);
    }
  }
  for (auto& [question, unsent] : lost) {
    if (unsent) {
      question.reply(absl::UnavailableError(
          absl::StrCat(*question.asked, " cannot be asked: ", loss.reason.message(), "; nothing was done")));
    } else {
      question.reply(absl::UnknownError(absl::StrCat("the connection to ", *question.asked, " was lost (",
                                                     loss.reason.message(), "); what it did before is unknown")));
    }
  }
}

}  // namespace troupe
