// The front door of tests/actor: a world of actors that use everything an actor can do, side by side: coroutines,
// stash, batches, streams, timers, names, drains, all kinds of mailboxes and supervisors. They fail and are stopped at
// random, and report what happens to them to a model that knows what must and what must not follow. For
// features_seeds_test.
//
// The path of one run: a seed makes a FeaturesWorld. Run lets the players act at random until their energy is spent;
// each step is reported to a rule in features_rules.cc. Then the world falls quiet, shuts down, and what is left is
// checked. Run returns the first broken rule.
//
// Read next: features_player.h (the actors), features_rules.cc (the model), supervision_world.h (a finer model of
// failures, restarts and the order of ends; this one has the finer model of messages and of what belongs to an
// incarnation).
#ifndef TROUPE_TESTS_ACTOR_FEATURES_WORLD_H_
#define TROUPE_TESTS_ACTOR_FEATURES_WORLD_H_

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "actor/actor.h"
#include "actor/patterns/stream.h"
#include "actor/system/coordinated_shutdown.h"
#include "actor/testing/test_actors.h"
#include "tests/actor/features_player.h"

namespace troupe::testing {

struct MessageRecord {
  enum State : uint8_t { kTold, kPutAside, kHandled, kNeverTold } state = kTold;
  int target = 0;
  Instant deadline = Instant::Never();
};

struct PlayerRecord {
  struct Timer {
    TimerId id = 0;
    Duration period;  // zero for a timer that fires once
    Instant due;
  };

  bool reentrant = false;
  Address<Calm> calm;  // either this or `juggler` is set
  Address<Juggler> juggler;
  std::shared_ptr<Cell> cell;
  int depth = 0;

  int attempts = 0;
  bool live = false;
  bool started = false;
  bool hook_ran = false;
  bool ending = false;      // has failed in a way that ends the incarnation
  bool stop_asked = false;  // has called Context::Stop
  bool must_end = false;
  int terminated = 0;
  std::deque<uint64_t> aside;   // the stash
  std::deque<uint64_t> replay;  // stashed messages to be handled before any other
  std::map<std::pair<int, bool>, uint64_t> last_from;

  // The things that belong to the current incarnation.
  int coroutines = 0;
  std::map<uint64_t, Timer> timers;
  std::set<int> watches;
  std::map<std::string, std::optional<int>> following;  // by name, the player that it was last told of
  std::optional<Duration> idle_limit;
  Instant idle_since;
  std::vector<std::stop_token> tokens;
};

struct StreamRecord {
  int consumer = 0;
  int incarnation = 0;
  StreamId id = 0;
  bool automatic = true;
  bool slice = false;                       // whether items are Slices, whose ends have no handler
  std::optional<StreamSink<Piece>> pieces;  // either this or `slices` is set, until the sink ends
  std::optional<StreamSink<Slice>> slices;
  uint64_t pushed = 0;
  uint64_t received = 0;
  uint64_t requested = 0;
  bool cancelled = false;
  bool ended = false;  // the sink has ended it
  bool finished = false;
  bool end_heard = false;
};

class FeaturesWorld {
 public:
  // `live` counts the world's Tokens; it must be 0 when the world is gone. If `talks`, prints what happens.
  FeaturesWorld(uint64_t seed, bool talks, int64_t* live);
  ~FeaturesWorld();

  // Runs the world to its end, and returns the first rule that was broken, or an empty string.
  std::string Run();
  uint64_t trace_hash() const { return test_.simulator.trace_hash(); }
  // The number of times that each thing happened, so that a test that tests nothing is noticed.
  const std::map<std::string, uint64_t>& counts() const { return counts_; }

  // The players report by these functions (features_rules.cc). Each one checks whether the reported event may happen.
  void Constructing(int number);
  void Constructed(int number);
  void Destroyed(int number);
  void Begins(int number);
  void Callback(int number, const char* what);
  void Ends(int number, const char* what);
  void Arrived(int number, const Tag& tag, bool control);
  void Refused(int number, const Tag& tag);
  void StashTried(int number, uint64_t id, const absl::Status& status);
  void Unstashed(int number);
  void Chimed(int number, uint64_t key);
  void WasIdle(int number);
  void Noticed(int number, ActorId other);
  void NameIs(int number, const std::string& name, const Address<Calm>& address);
  void Took(int number, StreamId stream, uint64_t item, bool slice);
  void StreamEnded(int number, StreamId stream, bool finished);
  void CoroutineBegan(int number);
  void CoroutineGoesOn(int number, int incarnation);
  void CoroutineEnded(int number, int incarnation);
  OnFailure Decided(int number, const Failure& failure);
  void Expect(bool rule, const char* broken, int number);
  void Count(const char* what) { ++counts_[what]; }
  void CountItem(int number);

  // Actions for the players (features_world.cc).
  bool Spend() { return energy_-- > 0; }
  void MayFail(int number, const char* where, LocalCell* cell);
  Tag NewTag(int sender, int target, Instant deadline = Instant::Never());
  void NeverTold(uint64_t id) { messages_[id].state = MessageRecord::kNeverTold; }
  void Told(uint64_t id) { messages_[id].state = MessageRecord::kTold; }
  void Tell(int sender, int target);
  Future<int> Ask(int sender, int target, Duration timeout);
  void CheckOutcome(int target, const absl::StatusOr<int>& outcome);
  void AskPlainly(int sender, int target);
  void Stop(int target);
  void Drain(int target);
  void RegisterName(int target, std::vector<Registration>* keep);
  void Feed();
  int Prepare(int parent);
  void Adopt(int number, std::shared_ptr<Cell> cell);
  SpawnOptions DrawOptions(int number);
  // A random player, most often one that is alive.
  int AnyPlayer() {
    int number = 0;
    for (int draws = 0; draws < 4; ++draws) {
      number = static_cast<int>(random_.Below(players_.size()));
      if (players_[number].terminated == 0) break;
    }
    return number;
  }
  std::string AnyName() { return std::string(1, static_cast<char>('a' + random_.Below(3))); }
  template <typename F>
  auto With(int number, F f) {
    PlayerRecord& player = players_[number];
    return player.reentrant ? f(player.juggler) : f(player.calm);
  }
  StreamRecord* AnyStream() { return streams_.empty() ? nullptr : &streams_[random_.Below(streams_.size())]; }
  template <typename T>
  void PushItem(StreamRecord& stream, std::optional<StreamSink<T>>& sink);
  StreamRecord& NewStream() { return streams_.emplace_back(); }
  Token NewToken() { return Token(live_); }
  uint64_t NewKey() { return next_key_++; }
  PlayerRecord& player(int number) { return players_[number]; }
  Random& random() { return random_; }
  Instant Now() const { return test_.simulator.Now(); }
  // The hook that players ask for with AtEndOfTurn.
  std::shared_ptr<EndOfTurnHook> Hook();

 private:
  class Spy;
  class BatchHook : public EndOfTurnHook {
   public:
    void EndOfTurn() override { asked_for = false; }
    bool asked_for = false;
  };

  void Say(const char* what, int number, uint64_t detail = 0);
  void SpawnOutside();
  void ActOutside();
  void BeginShutdown();
  void HoldUp(int target);
  void LetAllGo();
  StreamRecord* FindStream(int number, StreamId id);
  bool Expired(uint64_t id) const { return messages_[id].deadline <= test_.simulator.Now(); }
  void HasTerminated(ActorId id);
  void CheckQuiet();
  void CheckNames();
  void CheckOver();
  void CheckMetrics();

  int64_t* const live_;
  TestSystem test_;
  const bool talks_;
  Random random_;
  std::shared_ptr<Spy> spy_;
  std::shared_ptr<BatchHook> hook_;
  std::deque<PlayerRecord> players_;  // by number; elements never move
  std::map<ActorId, int> by_id_;
  std::deque<MessageRecord> messages_{1};  // by id
  std::deque<StreamRecord> streams_;
  std::vector<Registration> registrations_;
  std::optional<CoordinatedShutdown> shutdown_;
  std::map<DeadLetterReason, uint64_t> dead_letters_;
  std::map<std::string, uint64_t> counts_;
  std::string broken_;
  int energy_ = 0;
  uint64_t crash_per_mille_ = 0;
  uint64_t next_key_ = 1;
  uint64_t handled_ = 0;  // handled messages, each message of a batch counted
  uint64_t stash_full_ = 0;
  uint64_t refused_ = 0;
  uint64_t asked_ = 0;
  uint64_t answered_ = 0;
  bool shutting_down_ = false;
  bool held_up_ = false;  // a player is held up, so phases may be late
  bool torn_down_ = false;
};

}  // namespace troupe::testing

#endif  // TROUPE_TESTS_ACTOR_FEATURES_WORLD_H_
