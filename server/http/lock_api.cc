#include "server/http/lock_api.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/lock_keys.h"
#include "kvstore/leases/lease_service.h"
#include "kvstore/locks/lock_service.h"
#include "server/http/answers.h"
#include "server/http/lease_api.h"
#include "server/http/request_options.h"
#include "server/node/node.h"
#include "support/text.h"

namespace troupe {
namespace {

// A page visits no further lease after this many calls, or after kDefaultTimeout / 2.
constexpr int kMaxCallsOfLockPage = 250;

// The lock in whose queue `key` is the place of `lease`, if any.
std::optional<std::string> LockNameIn(const std::string& key, uint64_t lease) {
  std::string name = key.substr(0, key.rfind("/lock/"));
  if (name.starts_with('{') && name.find_first_of("{}", 1) == name.size() - 1) name = name.substr(1, name.size() - 2);
  if (!CheckLockName(name).ok() || LockKey(name, lease) != key) return std::nullopt;
  return name;
}

// A page token is "AFTER:TOKEN": the leases with a higher ID than AFTER, in the page of leases that has TOKEN.
class LockListing : public std::enable_shared_from_this<LockListing> {
 public:
  LockListing(TroupeNode& node, Principal principal, uint64_t after, std::string token, HttpServer::Respond respond)
      : node_(node),
        principal_(std::move(principal)),
        respond_(std::move(respond)),
        started_(Now()),
        token_(std::move(token)),
        after_(after) {}

  void Start() {
    kv::v1::ListLeasesRequest list;
    list.set_owner(VisibleLeaseOwner(principal_));
    list.set_page_token(token_);
    node_.leases().List(list, kDefaultTimeout, Then(&LockListing::TakeLeases));
  }

 private:
  Instant Now() const { return node_.system().executor().Now(); }
  Duration TimeLeft() const { return started_ + kMaxHttpTimeout - Now(); }

  // A lease may end between the listing and its visit.
  template <typename Response>
  Done<Response> Then(void (LockListing::*take)(const Response&)) {
    return [self = shared_from_this(), take](const absl::StatusOr<Response>& response) {
      if (response.ok()) return std::invoke(take, *self, *response);
      if (absl::IsNotFound(response.status())) return self->Continue();
      RespondWith(self->respond_, JsonFailure(response.status()));
    };
  }

  void TakeLeases(const kv::v1::ListLeasesResponse& page) {
    for (const kv::v1::LeaseInfo& info : page.leases()) {
      if (info.lease() > after_) leases_.insert(info.lease());
    }
    next_token_ = page.next_page_token();
    Continue();
  }

  void TakeKeys(const kv::v1::DescribeLeaseResponse& lease) {
    for (const std::string& key : lease.keys()) {
      std::optional<std::string> name = LockNameIn(key, after_);
      if (!name.has_value() || !principal_.user->permissions.CanRead(LockPrefix(*name))) continue;
      if (found_.insert(*name).second) unobserved_.push_back(*std::move(name));
    }
    Continue();
  }

  void TakeHolder(const kv::v1::ObserveLockResponse& lock) {
    if (lock.has_holder()) {
      JsonObject json;
      json.Text("name", absl::Base64Escape(observed_)).Raw("holder", ToJson(lock.holder()));
      locks_.push_back(json.Number("waiters", lock.waiters()).ToString());
    }
    Continue();
  }

  void Continue() {
    if (!unobserved_.empty()) return ObserveLock();
    if (leases_.empty()) return Finish(next_token_.empty() ? "" : "0:" + next_token_);
    if (calls_ >= kMaxCallsOfLockPage || (calls_ > 0 && Now() - started_ > kDefaultTimeout / 2)) {
      return Finish(absl::StrCat(after_, ":", token_));
    }
    VisitLease();
  }

  void VisitLease() {
    ++calls_;
    after_ = leases_.extract(leases_.begin()).value();
    kv::v1::DescribeLeaseRequest describe;
    describe.set_lease(after_);
    describe.set_keys(true);
    describe.set_owner(VisibleLeaseOwner(principal_));
    node_.leases().Describe(describe, std::min(TimeLeft(), kDefaultTimeout), Then(&LockListing::TakeKeys));
  }

  void ObserveLock() {
    ++calls_;
    observed_ = std::move(unobserved_.back());
    unobserved_.pop_back();
    kv::v1::ObserveLockRequest observe;
    observe.set_name(observed_);
    node_.locks().Observe(observe, std::min(TimeLeft(), kDefaultTimeout), Then(&LockListing::TakeHolder));
  }

  void Finish(const std::string& token) const {
    RespondWith(respond_,
                JsonAnswer(JsonObject().Raw("locks", JsonArray(locks_)).Text("next_page_token", token).ToString()));
  }

  TroupeNode& node_;
  const Principal principal_;
  const HttpServer::Respond respond_;
  const Instant started_;
  const std::string token_;
  std::string next_token_;
  uint64_t after_;  // the lease that was visited last
  int calls_ = 0;
  std::set<uint64_t> leases_;  // those to visit
  std::set<std::string> found_;
  std::vector<std::string> unobserved_;
  std::string observed_;
  std::vector<std::string> locks_;  // as JSON
};

}  // namespace

void AnswerLocks(TroupeNode& node, const Principal& principal, const HttpRequest& request,
                 HttpServer::Respond respond) {
  if (const absl::Status known = CheckParameterNames(request, {"page_token"}); !known.ok()) {
    return RespondWith(respond, JsonFailure(known));
  }
  const std::string text = request.Query("page_token");
  std::pair<std::string, std::string> token = absl::StrSplit(text, absl::MaxSplits(':', 1));
  uint64_t after = 0;
  if (!text.empty() && (!IsUtf8(text) || !absl::SimpleAtoi(token.first, &after))) {
    return RespondWith(
        respond,
        JsonFailure(absl::InvalidArgumentError("page_token must be the next_page_token of an earlier response")));
  }
  std::make_shared<LockListing>(node, principal, after, std::move(token.second), std::move(respond))->Start();
}

}  // namespace troupe
