#include "tests/progress/caller.h"

#include <algorithm>
#include <set>

namespace troupe::sim {

Future<void> Caller::AtNode(std::function<void(TroupeNode&, const Finish&)> send) {
  auto [future, reply] = MakeFuture<void>(executor_, executor_.Now() + (environment_.Timeout() + absl::Seconds(1)));
  const Finish finish = [reply = std::make_shared<Reply<void>>(std::move(reply))](const absl::Status& status,
                                                                                  const std::function<void()>& store) {
    if (reply->awaited() && store != nullptr) store();
    (*reply)(status);
  };
  Simulator& simulator = cluster_.simulator();
  simulator.At(simulator.Now(), /*node=*/0, Simulator::Kind::kEvent, [this, send = std::move(send), finish] {
    const int nodes = roams_over_ > 0 ? roams_over_ : 3;
    const int first = roams_over_ > 0 ? static_cast<int>(random_.Below(nodes)) : number_;
    for (int i = 0; i < nodes; ++i) {
      const std::string name = absl::StrCat("n", (first + i) % nodes + 1);
      if (cluster_.ready(name)) return send(*cluster_.node(name), finish);
    }
    finish(absl::UnavailableError("no node is up"), nullptr);
  });
  return std::move(future);
}

Task<absl::Status> Caller::BackOff(absl::Status error, int attempt) {
  if (!absl::IsResourceExhausted(error) && !absl::IsUnavailable(error) && !absl::IsUnknown(error) &&
      !absl::IsDeadlineExceeded(error)) {
    co_return error;
  }
  errors_.push_back(error);
  const Duration longest = std::min(absl::Milliseconds(500) * attempt * attempt, environment_.Timeout());
  co_await Sleep(longest * (1 + random_.Below(100)) / 100);
  co_return absl::OkStatus();
}

kv::v1::RequestId Caller::NewRequestId() {
  kv::v1::RequestId id;
  id.set_client(EncodeClientId({1, static_cast<uint64_t>(number_)}));
  id.set_sequence(++sequence_);
  id.set_first_unacked(sequence_);
  return id;
}

std::vector<std::string> Caller::SharedKeys(int count) {
  // Floyd's sampling.
  std::set<uint64_t> numbers;
  for (int last = std::max(environment_.keys - count, 0); last < environment_.keys; ++last) {
    if (!numbers.insert(random_.Below(last + 1)).second) numbers.insert(last);
  }
  std::vector<std::string> keys;
  keys.reserve(numbers.size());
  for (const uint64_t number : numbers) keys.push_back(absl::StrCat("shared/", number));
  return keys;
}

}  // namespace troupe::sim
