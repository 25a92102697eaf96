#include "kvstore/messaging/change_notifier.h"

#include <limits>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace troupe {
namespace {

constexpr Duration kVersionProbeInterval = absl::Milliseconds(100);
constexpr uint64_t kAnyNewVersion = std::numeric_limits<uint64_t>::max();

}  // namespace

void ChangeNotifier::Handle(AwaitNewVersion await, Reply<void> reply, Context& context) {
  if (!readers_.contains(await.name)) {
    if (readers_.size() >= kMaxNames) return reply(absl::ResourceExhaustedError("too many readers are waiting"));
    context.After(kVersionProbeInterval, BeginProbing{await.name});
  }
  readers_[await.name].push_back({await.seen, std::move(reply)});
}

void ChangeNotifier::Handle(const NoteLocalWrite& write, Context&) {
  if (const auto found = readers_.find(write.name); found != readers_.end()) Wake(found->second, kAnyNewVersion);
}

Task<> ChangeNotifier::Handle(BeginProbing begin, Context& context) {
  std::vector<WaitingReader>& readers = readers_.at(begin.name);
  while (!readers.empty()) {
    const absl::StatusOr<internal::v1::ProbedVersion> probed = co_await probe_(begin.name);
    Wake(readers, probed.ok() ? probed->version() : kAnyNewVersion);
    co_await context.Sleep(kVersionProbeInterval);
  }
  readers_.erase(begin.name);
}

// Also drops the readers whose time is up.
void ChangeNotifier::Wake(std::vector<WaitingReader>& readers, uint64_t version) {
  for (WaitingReader& reader : readers) {
    if (reader.seen < version) reader.reply(absl::OkStatus());
  }
  std::erase_if(readers, [](const WaitingReader& reader) { return !reader.reply.awaited(); });
}

}  // namespace troupe
