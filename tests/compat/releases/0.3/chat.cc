// A chat with one guest on each node. Guests have the names of their nodes, and print what is said in the room.
//   chat --name=ada --data-dir=ada --listen=127.0.0.1:7101
//   chat --name=bob --data-dir=bob --listen=127.0.0.1:7102 --join=127.0.0.1:7101
//   troupe tell guest Say '{"text":"hello"}' --node=bob
#include <algorithm>
#include <iostream>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "apps/examples/chat.pb.h"
#include "troupe/node.h"

using chat::v1::Join;
using chat::v1::Line;
using chat::v1::Say;

Line MakeLine(std::string text) {
  Line line;
  line.set_text(std::move(text));
  return line;
}

// Every node has a Room. The guests use the one that holds the name "room" in the cluster.
class Room : public troupe::Actor<Room> {
 public:
  explicit Room(troupe::ActorRegistry* actors) : actors_(actors) {}

  absl::Status Handle(Join join, Context& context) {
    if (guests_.contains(join.node())) return absl::OkStatus();
    absl::StatusOr<troupe::Ref<Line>> guest = actors_->Lookup<Line>(join.node(), "guest");
    if (!guest.ok()) return guest.status();
    context.Watch(*guest);
    guests_.emplace(join.node(), *guest);
    Broadcast(MakeLine("* " + join.node() + " joined"));
    return absl::OkStatus();
  }

  void Handle(Line line, Context&) { Broadcast(line); }

  // The guest has stopped, or its node has died.
  void Handle(troupe::Terminated terminated, Context&) {
    const auto gone = std::ranges::find(guests_, terminated.id, [](const auto& guest) { return guest.second.id(); });
    if (gone == guests_.end()) return;
    const Line notice = MakeLine("* " + gone->first + " is gone");
    guests_.erase(gone);
    Broadcast(notice);
  }

 private:
  void Broadcast(const Line& line) {
    for (const auto& [node, guest] : guests_) guest.Tell(line);
  }

  troupe::ActorRegistry* const actors_;
  std::map<std::string, troupe::Ref<Line>> guests_;
};

struct Rejoin {};

class Guest : public troupe::Actor<Guest> {
 public:
  explicit Guest(troupe::ActorRegistry* actors) : actors_(actors) {}

  // Joining periodically covers a lost message, a restarted room, and a room that has moved to another node.
  void Started(Context& context) { context.Every(absl::Milliseconds(500), Rejoin{}); }

  void Handle(Rejoin, Context&) {
    Join join;
    join.set_node(actors_->node());
    if (const auto room = actors_->Lookup<Join>("room"); room.ok()) room->Tell(join);
  }

  void Handle(Say say, troupe::Reply<void> reply, Context&) {
    const auto room = actors_->Lookup<Line>("room");
    if (!room.ok()) return reply(room.status());
    room->Forward(MakeLine(actors_->node() + ": " + say.text()), std::move(reply));
  }

  // Escaped, so that a guest cannot send control characters to another's terminal.
  void Handle(Line line, Context&) { std::cout << absl::Utf8SafeCEscape(line.text()) << '\n' << std::flush; }

 private:
  troupe::ActorRegistry* const actors_;
};

int main(int argc, char** argv) {
  troupe::App app;
  app.Named<Room, Join, Line>("room");
  app.Named<Guest, Say, Line>("guest");
  return troupe::NodeMain(argc, argv, std::move(app));
}
