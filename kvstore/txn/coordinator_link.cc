#include "kvstore/txn/coordinator_link.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "troupe/internal/v1/shard.pb.h"

namespace troupe {
namespace txn {

struct AttemptQuery {
  using Result = AttemptState;
  std::string attempt;
  bool asks_to_yield = false;
};

class AttemptReporter : public Actor<AttemptReporter> {
 public:
  static std::string NameOn(const std::string& node) { return "transactions@" + node; }

  explicit AttemptReporter(AttemptTable* attempts) : attempts_(*attempts) {}

  AttemptState Handle(const AttemptQuery& query, Context&) {
    const std::optional<TxnAttempt> attempt = TxnAttempt::Parse(query.attempt);
    if (!attempt.has_value()) return AttemptState::kUnknown;
    if (query.asks_to_yield) attempts_.StopLocking(*attempt);
    return attempts_.StateOf(*attempt);
  }

 private:
  AttemptTable& attempts_;
};

}  // namespace txn

template <>
struct WireFormat<txn::AttemptQuery> {
  using Proto = internal::v1::TxnAttemptQuery;
  static constexpr std::string_view kName = "kv.AttemptQuery";
  static Proto ToProto(txn::AttemptQuery query) {
    Proto out;
    out.set_attempt(std::move(query.attempt));
    out.set_asks_to_yield(query.asks_to_yield);
    return out;
  }
  static absl::StatusOr<txn::AttemptQuery> FromProto(const Proto& proto) {
    return txn::AttemptQuery{proto.attempt(), proto.asks_to_yield()};
  }
};

template <>
struct WireFormat<txn::AttemptState> {
  using Proto = internal::v1::TxnAttemptReport;
  static Proto ToProto(txn::AttemptState state) {
    Proto out;
    out.set_state(static_cast<uint32_t>(state));
    return out;
  }
  static absl::StatusOr<txn::AttemptState> FromProto(const Proto& proto) {
    if (proto.state() > static_cast<uint32_t>(txn::AttemptState::kEnded)) return txn::AttemptState::kUnknown;
    return static_cast<txn::AttemptState>(proto.state());
  }
};

namespace txn {

CoordinatorLink::CoordinatorLink(Cluster& cluster) : cluster_(cluster) {
  cluster.Expose<AttemptReporter, AttemptQuery>();
}

void CoordinatorLink::Start(AttemptTable& attempts) const {
  constexpr size_t kMaxQueries = 16384;
  const auto reporter =
      cluster_.system().Spawn<AttemptReporter>(SpawnOptions{.mailbox_capacity = kMaxQueries}, &attempts);
  cluster_.Register(AttemptReporter::NameOn(cluster_.self().name), reporter).IgnoreError();
}

void CoordinatorLink::AskToYield(const UnfinishedAttempt& attempt) const {
  const auto reporter = cluster_.Lookup<AttemptReporter>(AttemptReporter::NameOn(attempt.coordinator));
  if (reporter.ok()) reporter->Tell(AttemptQuery{attempt.name, /*asks_to_yield=*/true});
}

Task<AttemptState> CoordinatorLink::StateOf(UnfinishedAttempt attempt) const {
  // A node that gossip does not suspect may only be busy, and gets more time.
  constexpr int kLongestWaitSeconds = 2;
  const auto is_alive = [&attempt](const swim::Member& member) {
    return member.node.name == attempt.coordinator && member.state == swim::State::kAlive;
  };
  for (int seconds = 1; seconds <= kLongestWaitSeconds; ++seconds) {
    const auto reporter = cluster_.Lookup<AttemptReporter>(AttemptReporter::NameOn(attempt.coordinator));
    if (!reporter.ok()) break;
    Future<AttemptState> asked = reporter->Ask(AttemptQuery{attempt.name}, absl::Seconds(seconds));
    const absl::StatusOr<AttemptState> state = co_await std::move(asked);
    if (state.ok()) co_return *state;
    if (!absl::IsDeadlineExceeded(state.status()) || std::ranges::none_of(cluster_.Members(), is_alive)) break;
  }
  co_return AttemptState::kUnknown;
}

}  // namespace txn
}  // namespace troupe
