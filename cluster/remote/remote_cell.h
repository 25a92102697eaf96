// One actor of another node, as this node sees it.
#ifndef TROUPE_CLUSTER_REMOTE_REMOTE_CELL_H_
#define TROUPE_CLUSTER_REMOTE_REMOTE_CELL_H_

#include <map>
#include <memory>
#include <string>

#include "actor/actor.h"
#include "actor/base/mutex.h"
#include "cluster/remote/remote_actors.h"

namespace troupe {

class RemoteCell final : public Cell {
 public:
  RemoteCell(RemoteActors& actors, ActorId id, swim::Node node, uint64_t actor, const std::string& name);

  bool Deliver(std::unique_ptr<Envelope> envelope) override;
  // Like Deliver, with the sender's own encoder in place of the MessageTable's. Null: the message has no wire format.
  bool DeliverAs(const MessageTable::Outbound* outbound, std::unique_ptr<Envelope> envelope);
  void Stop() override;
  void AddWatcher(std::shared_ptr<Cell> watcher) override;
  void RemoveWatcher(ActorId watcher) override;
  // Does nothing, since an actor on another node watches through a WatchProxy.
  void NotifyTerminated(ActorId, absl::Status) override {}
  ActorId id() const override { return id_; }
  // Whether the actor lives, as far as is known here.
  bool alive() const override;
  // The names of the actor and its node, such as "shard/17 on n1".
  std::string label() const override;
  Executor& executor() override;

  const swim::Node& node() const { return node_; }
  uint64_t actor() const { return actor_; }

  // Called when the actor is gone for good.
  void OnTerminated(const absl::Status& reason);
  // Ends the watches as the actor's end would, and nothing else: the actor's node cannot be reached, or takes no more
  // watches.
  void EndWatches(const absl::Status& reason);
  // Asks the actor's node once more to tell of the actor's end, if anybody here watches it.
  void RenewWatch();

 private:
  void SetRef(internal::v1::ActorRef& ref) const;
  void SendWatch(bool unwatch);

  RemoteActors& actors_;
  const ActorId id_;
  const swim::Node node_;
  const uint64_t actor_;
  const std::shared_ptr<const std::string> label_;  // shared with the asks in flight

  mutable Mutex mutex_;
  bool terminated_ TROUPE_GUARDED_BY(mutex_) = false;
  absl::Status reason_ TROUPE_GUARDED_BY(mutex_);
  std::map<ActorId, std::shared_ptr<Cell>> watchers_ TROUPE_GUARDED_BY(mutex_);
};

// A watcher of an actor on this node, which stands for another node that watches it.
class WatchProxy final : public Cell {
 public:
  WatchProxy(RemoteActors& actors, ActorId id, std::string peer, uint64_t actor)
      : actors_(actors), id_(id), peer_(std::move(peer)), actor_(actor) {}

  void NotifyTerminated(ActorId, absl::Status reason) override;
  ActorId id() const override { return id_; }
  uint64_t actor() const { return actor_; }

  // Nobody holds the proxy's address, so these calls have nothing to do.
  bool Deliver(std::unique_ptr<Envelope>) override { return false; }
  void Stop() override {}
  void AddWatcher(std::shared_ptr<Cell>) override {}
  void RemoveWatcher(ActorId) override {}
  bool alive() const override { return true; }
  std::string label() const override { return "a watcher at " + peer_; }
  Executor& executor() override;

 private:
  RemoteActors& actors_;
  const ActorId id_;
  const std::string peer_;
  const uint64_t actor_;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_REMOTE_REMOTE_CELL_H_
