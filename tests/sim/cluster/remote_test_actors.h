// Actors and messages for tests of what crosses nodes, with protobuf's own wrappers as their wire forms.
#ifndef TROUPE_TESTS_SIM_CLUSTER_REMOTE_TEST_ACTORS_H_
#define TROUPE_TESTS_SIM_CLUSTER_REMOTE_TEST_ACTORS_H_

#include <google/protobuf/wrappers.pb.h>

#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "actor/actor.h"
#include "cluster/cluster.h"
#include "cluster/remote/wire_format.h"

namespace troupe::sim {

// A question that is answered with its own text.
struct Say {
  using Result = std::string;
  std::string text;
};
// A text that the parrot remembers.
struct Note {
  std::string text;
};
// A question that is answered when LetGo comes. A LetGo answers the Holds with its text, or, if it has no text, all of
// them, the youngest first.
struct Hold {
  using Result = std::string;
  std::string text;
};
struct LetGo {
  std::string text;
};
// A question that is answered with an error that has this message and a payload.
struct Refuse {
  using Result = std::string;
  std::string text;
};
// A question that is answered with an error whose message has this many bytes.
struct Lament {
  using Result = std::string;
  std::string text;
};
// A question whose handler throws an exception with this text.
struct Crash {
  using Result = std::string;
  std::string text;
};
// A question that is answered with this many bytes.
struct Inflate {
  using Result = std::string;
  std::string text;
};
// A question that FromProto refuses if the text is "junk".
struct Picky {
  using Result = std::string;
  std::string text;
};
// A message without a wire form.
struct Secret {
  using Result = std::string;
};
// A message that only the sender exposes.
struct Newfangled {
  using Result = std::string;
  std::string text;
};

class Parrot : public Actor<Parrot> {
 public:
  // `log` must outlive the system.
  explicit Parrot(std::vector<std::string>* log) : log_(log) {}

  std::string Handle(Say say, Context&) {
    log_->push_back(say.text);
    return say.text;
  }
  void Handle(Note note, Context&) { log_->push_back(note.text); }
  void Handle(Hold hold, Reply<std::string> reply, Context&) {
    log_->push_back(hold.text);
    held_.emplace_back(hold.text, std::move(reply));
  }
  void Handle(LetGo let_go, Context&) {
    for (size_t i = held_.size(); i > 0; --i) {
      auto& [text, reply] = held_[i - 1];
      if (reply.asked() && (let_go.text.empty() || let_go.text == text)) reply(text);
    }
  }
  Outcome<std::string> Handle(Refuse refuse, Context&) {
    absl::Status status = absl::AbortedError(refuse.text);
    status.SetPayload("type.example/detail", absl::Cord(std::string("more\0\xff", 6)));
    return status;
  }
  Outcome<std::string> Handle(Lament lament, Context&) {
    return absl::AbortedError(std::string(std::stoul(lament.text), 'e'));
  }
  std::string Handle(Crash crash, Context&) { throw std::runtime_error(crash.text); }
  std::string Handle(Inflate inflate, Context&) { return std::string(std::stoul(inflate.text), 'x'); }
  std::string Handle(Picky picky, Context&) { return picky.text; }
  std::string Handle(Secret, Context&) { return "told"; }
  std::string Handle(Newfangled newfangled, Context&) { return newfangled.text; }
  void Handle(NameLost lost, Context&) { log_->push_back("lost " + lost.name + " to " + lost.winner); }

 private:
  std::vector<std::string>* log_;
  std::vector<std::pair<std::string, Reply<std::string>>> held_;
};

// An actor of another type that has a message in common with Parrot.
class Owl : public Actor<Owl> {
 public:
  std::string Handle(Say, Context&) { return "hoot"; }
};

struct WatchIt {
  Address<Parrot> parrot;
};
struct UnwatchIt {
  Address<Parrot> parrot;
};
// Logs the ends of the actors that it watches, as "stopped" or their reason.
class Watcher : public Actor<Watcher> {
 public:
  explicit Watcher(std::vector<std::string>* log) : log_(log) {}
  void Handle(WatchIt it, Context& context) { context.Watch(it.parrot); }
  void Handle(UnwatchIt it, Context& context) { context.Unwatch(it.parrot); }
  void Handle(Terminated terminated, Context&) {
    log_->push_back(terminated.reason.ok() ? "stopped" : std::string(terminated.reason.message()));
  }

 private:
  std::vector<std::string>* log_;
};

}  // namespace troupe::sim

namespace troupe {

template <>
struct WireFormat<std::string> {
  using Proto = google::protobuf::BytesValue;
  static Proto ToProto(std::string text) {
    Proto proto;
    proto.set_value(std::move(text));
    return proto;
  }
  static absl::StatusOr<std::string> FromProto(Proto proto) { return std::move(*proto.mutable_value()); }
};

template <typename M>
struct TextFormat {
  using Proto = google::protobuf::BytesValue;
  static Proto ToProto(M message) { return WireFormat<std::string>::ToProto(std::move(message.text)); }
  static absl::StatusOr<M> FromProto(Proto proto) { return M{std::move(*proto.mutable_value())}; }
};
template <>
struct WireFormat<sim::Say> : TextFormat<sim::Say> {
  static constexpr std::string_view kName = "test.Say";
};
template <>
struct WireFormat<sim::Note> : TextFormat<sim::Note> {
  static constexpr std::string_view kName = "test.Note";
};
template <>
struct WireFormat<sim::Hold> : TextFormat<sim::Hold> {
  static constexpr std::string_view kName = "test.Hold";
};
template <>
struct WireFormat<sim::LetGo> : TextFormat<sim::LetGo> {
  static constexpr std::string_view kName = "test.LetGo";
};
template <>
struct WireFormat<sim::Refuse> : TextFormat<sim::Refuse> {
  static constexpr std::string_view kName = "test.Refuse";
};
template <>
struct WireFormat<sim::Lament> : TextFormat<sim::Lament> {
  static constexpr std::string_view kName = "test.Lament";
};
template <>
struct WireFormat<sim::Crash> : TextFormat<sim::Crash> {
  static constexpr std::string_view kName = "test.Crash";
};
template <>
struct WireFormat<sim::Inflate> : TextFormat<sim::Inflate> {
  static constexpr std::string_view kName = "test.Inflate";
};
template <>
struct WireFormat<sim::Picky> : TextFormat<sim::Picky> {
  static constexpr std::string_view kName = "test.Picky";
  static absl::StatusOr<sim::Picky> FromProto(Proto proto) {
    if (proto.value() == "junk") return absl::InvalidArgumentError("a parrot does not eat junk");
    return sim::Picky{proto.value()};
  }
};
template <>
struct WireFormat<sim::Newfangled> : TextFormat<sim::Newfangled> {
  static constexpr std::string_view kName = "test.Newfangled";
};

}  // namespace troupe

#endif  // TROUPE_TESTS_SIM_CLUSTER_REMOTE_TEST_ACTORS_H_
