#include "server/http/lock_api.h"

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/lock_keys.h"
#include "kvstore/leases/lease_listing.h"
#include "kvstore/leases/lease_service.h"
#include "kvstore/locks/lock_service.h"
#include "kvstore/store/fan_in.h"
#include "server/http/answers.h"
#include "server/http/request_options.h"
#include "server/node/node.h"
#include "support/text.h"

namespace troupe {
namespace {

// A page visits no further lease after this many calls, or after kDefaultTimeout / 2.
constexpr int kMaxCallsOfLockPage = 250;
// The keys of a lease may have 2 MiB.
constexpr int kParallelCallsOfLockPage = 16;

// The lock in whose queue `key` is the place of `lease`, if any.
std::optional<std::string> LockNameIn(const std::string& key, uint64_t lease) {
  std::string name = key.substr(0, key.rfind("/lock/"));
  if (name.starts_with('{') && name.find_first_of("{}", 1) == name.size() - 1) name = name.substr(1, name.size() - 2);
  if (!CheckLockName(name).ok() || LockKey(name, lease) != key) return std::nullopt;
  return name;
}

// A page token is "0:" and a token of LeaseService.List.
class LockListing : public std::enable_shared_from_this<LockListing> {
 public:
  LockListing(TroupeNode& node, Principal principal, HttpServer::Respond respond)
      : node_(node), principal_(std::move(principal)), respond_(std::move(respond)), started_(Now()) {}

  void Start(const std::string& token) {
    token_ = token;
    map_ = node_.kv().router().map();
    kv::v1::ListLeasesRequest list;
    list.set_owner(principal_.visible_lease_owner());
    list.set_page_token(token);
    node_.leases().List(list, kDefaultTimeout, Then<kv::v1::ListLeasesResponse>(NewRound(), &LockListing::TakeLeases));
  }

 private:
  Instant Now() const { return node_.system().executor().Now(); }
  Duration TimeLeft() const { return started_ + kMaxHttpTimeout - Now(); }

  // Calls that run in parallel. Their responses are taken one at a time, and the listing continues after the last.
  using Round = std::shared_ptr<FanIn<absl::Status>>;

  Round NewRound() {
    return std::make_shared<FanIn<absl::Status>>(absl::OkStatus(),
                                                 [self = shared_from_this()](const absl::Status& status) {
                                                   if (!status.ok())
                                                     return RespondWith(self->respond_, JsonFailure(status));
                                                   // A node that stops drops its calls.
                                                   if (self->unanswered_ == 0) self->Continue();
                                                 });
  }

  template <typename Response, typename Take>
  Done<Response> Then(Round round, Take take) {
    ++unanswered_;
    return [this, round = std::move(round), take = std::move(take)](const absl::StatusOr<Response>& response) mutable {
      --unanswered_;
      std::exchange(round, nullptr)->Update([&](absl::Status& status) {
        if (response.ok()) std::invoke(take, *this, *response);
        // A lease may end between the listing and its visit.
        if (!absl::IsNotFound(response.status())) status.Update(response.status());
      });
    };
  }

  void TakeLeases(const kv::v1::ListLeasesResponse& page) {
    // A page can be cut short only if its order is known.
    if (map_ != node_.kv().router().map()) return map_.reset();
    for (const kv::v1::LeaseInfo& info : page.leases()) leases_.push_back(info.lease());
    next_token_ = page.next_page_token();
  }

  void TakeKeys(const kv::v1::DescribeLeaseResponse& lease) {
    for (const std::string& key : lease.keys()) {
      std::optional<std::string> name = LockNameIn(key, lease.info().lease());
      if (!name.has_value() || !principal_.user->permissions.CanRead(LockPrefix(*name))) continue;
      if (found_.insert(*name).second) unobserved_.push_back(*std::move(name));
    }
  }

  void TakeHolder(const std::string& name, const kv::v1::ObserveLockResponse& lock) {
    if (!lock.has_holder()) return;
    JsonObject json;
    json.Text("name", absl::Base64Escape(name)).Raw("holder", ToJson(lock.holder()));
    locks_[name] = json.Number("waiters", lock.waiters()).ToString();
  }

  void Continue() {
    if (!map_.has_value()) return Start(token_);
    if (!unobserved_.empty()) return ObserveLocks();
    if (leases_.empty()) return Finish(next_token_);
    if (calls_ >= kMaxCallsOfLockPage || (calls_ > 0 && Now() - started_ > kDefaultTimeout / 2)) {
      return Finish(leases::PageTokenAfter(last_visited_, token_, *map_));
    }
    VisitLeases();
  }

  void VisitLeases() {
    const Round round = NewRound();
    for (int i = 0; i < kParallelCallsOfLockPage && calls_ < kMaxCallsOfLockPage && !leases_.empty(); ++i, ++calls_) {
      last_visited_ = leases_.front();
      leases_.pop_front();
      kv::v1::DescribeLeaseRequest describe;
      describe.set_lease(last_visited_);
      describe.set_keys(true);
      describe.set_owner(principal_.visible_lease_owner());
      node_.leases().Describe(describe, std::min(TimeLeft(), kDefaultTimeout),
                              Then<kv::v1::DescribeLeaseResponse>(round, &LockListing::TakeKeys));
    }
  }

  void ObserveLocks() {
    const Round round = NewRound();
    for (int i = 0; i < kParallelCallsOfLockPage && !unobserved_.empty(); ++i, ++calls_) {
      kv::v1::ObserveLockRequest observe;
      observe.set_name(std::move(unobserved_.back()));
      unobserved_.pop_back();
      auto take = [name = observe.name()](LockListing& self, const auto& lock) { self.TakeHolder(name, lock); };
      node_.locks().Observe(observe, std::min(TimeLeft(), kDefaultTimeout),
                            Then<kv::v1::ObserveLockResponse>(round, std::move(take)));
    }
  }

  void Finish(const std::string& lease_token) const {
    std::vector<std::string> sorted;
    sorted.reserve(locks_.size());
    for (const auto& [name, json] : locks_) sorted.push_back(json);
    const std::string token = lease_token.empty() ? "" : "0:" + lease_token;
    RespondWith(respond_,
                JsonAnswer(JsonObject().Raw("locks", JsonArray(sorted)).Text("next_page_token", token).ToString()));
  }

  TroupeNode& node_;
  const Principal principal_;
  const HttpServer::Respond respond_;
  const Instant started_;
  std::string token_;
  std::optional<ShardMap> map_;  // under which the leases were listed; none if a shard split meanwhile
  std::string next_token_;
  uint64_t last_visited_ = 0;
  std::atomic<int> unanswered_ = 0;
  int calls_ = 0;
  std::deque<uint64_t> leases_;  // those to visit
  std::set<std::string> found_;
  std::vector<std::string> unobserved_;
  std::map<std::string, std::string> locks_;  // as JSON, by name
};

}  // namespace

void AnswerLocks(TroupeNode& node, const Principal& principal, const HttpRequest& request,
                 HttpServer::Respond respond) {
  if (const absl::Status known = CheckParameterNames(request, {"page_token"}); !known.ok()) {
    return RespondWith(respond, JsonFailure(known));
  }
  const std::string text = request.Query("page_token");
  const std::pair<std::string, std::string> token = absl::StrSplit(text, absl::MaxSplits(':', 1));
  uint64_t after = 0;
  if (!text.empty() && (!IsUtf8(text) || !absl::SimpleAtoi(token.first, &after))) {
    return RespondWith(
        respond,
        JsonFailure(absl::InvalidArgumentError("page_token must be the next_page_token of an earlier response")));
  }
  std::make_shared<LockListing>(node, principal, std::move(respond))->Start(token.second);
}

}  // namespace troupe
