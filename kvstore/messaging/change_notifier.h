// Tells the readers on one node when a topic or pool may have changed. All who wait for a name share its probes.
#ifndef TROUPE_KVSTORE_MESSAGING_CHANGE_NOTIFIER_H_
#define TROUPE_KVSTORE_MESSAGING_CHANGE_NOTIFIER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "actor/actor.h"
#include "troupe/internal/v1/messaging_actors.pb.h"

namespace troupe {

// Answered when the version exceeds `seen` or a probe fails, and sometimes earlier.
struct AwaitNewVersion {
  using Result = void;
  std::string name;
  uint64_t seen = 0;
};

// A write through this node has succeeded, so its readers need not wait for a probe.
struct NoteLocalWrite {
  std::string name;
};

struct BeginProbing {
  std::string name;
};

class ChangeNotifier : public Actor<ChangeNotifier> {
 public:
  static constexpr bool kReentrant = true;
  // Also the capacity that its mailbox needs.
  static constexpr size_t kMaxNames = 65536;

  using Probe = std::function<Future<internal::v1::ProbedVersion>(const std::string& name)>;

  explicit ChangeNotifier(Probe probe) : probe_(std::move(probe)) {}

  void Handle(AwaitNewVersion await, Reply<void> reply, Context& context);
  void Handle(const NoteLocalWrite& write, Context& context);
  Task<> Handle(BeginProbing begin, Context& context);

 private:
  struct WaitingReader {
    uint64_t seen;
    Reply<void> reply;
  };

  static void Wake(std::vector<WaitingReader>& readers, uint64_t version);

  const Probe probe_;
  // Each entry has one BeginProbing, which alone removes it.
  std::map<std::string, std::vector<WaitingReader>> readers_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_MESSAGING_CHANGE_NOTIFIER_H_
