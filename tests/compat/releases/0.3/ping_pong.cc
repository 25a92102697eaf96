// Ping-pong between two nodes. Every node answers pings, and one that is started with --peer also sends them.
//   ping_pong --name=n1 --data-dir=n1 --listen=127.0.0.1:7101
//   ping_pong --name=n2 --data-dir=n2 --listen=127.0.0.1:7102 --join=127.0.0.1:7101 --peer=n1
#include <cstdint>
#include <iostream>
#include <string>
#include <utility>

#include "apps/examples/ping_pong.pb.h"
#include "troupe/node.h"

using ping_pong::v1::Ping;
using ping_pong::v1::Pong;

TROUPE_REPLY(Ping, Pong);

class Ponger : public troupe::Actor<Ponger> {
 public:
  Pong Handle(Ping ping, Context&) {
    Pong pong;
    pong.set_round(ping.round());
    return pong;
  }
};

struct Tick {};

class Pinger : public troupe::Actor<Pinger> {
 public:
  Pinger(troupe::ActorRegistry* actors, std::string peer) : actors_(actors), peer_(std::move(peer)) {}

  void Started(Context& context) { context.Every(absl::Milliseconds(500), Tick{}); }

  troupe::Task<> Handle(Tick, Context& context) {
    if (!ponger_) {
      absl::StatusOr<troupe::Ref<Ping>> found = actors_->Lookup<Ping>(peer_, "ponger");
      if (!found.ok()) co_return;  // Try again at the next tick.
      ponger_ = *found;
      context.Watch(ponger_);
    }
    Ping ping;
    ping.set_round(++round_);
    const absl::StatusOr<Pong> pong = co_await ponger_.Ask(ping);
    if (pong.ok()) std::cout << "pong " << pong->round() << " from " << peer_ << '\n' << std::flush;
  }

  void Handle(troupe::Terminated, Context&) {
    std::cout << "lost " << peer_ << '\n' << std::flush;
    ponger_ = {};
  }

 private:
  troupe::ActorRegistry* const actors_;
  const std::string peer_;
  troupe::Ref<Ping> ponger_;
  int64_t round_ = 0;
};

int main(int argc, char** argv) {
  std::string peer;
  troupe::App app;
  app.Named<Ponger, Ping>("ponger");
  app.Flag("peer", &peer, "the name of the node to ping");
  app.OnStart([&peer](troupe::ActorRegistry& actors) {
    if (!peer.empty()) actors.system().Spawn<Pinger>(&actors, peer);
    return absl::OkStatus();
  });
  return troupe::NodeMain(argc, argv, std::move(app));
}
