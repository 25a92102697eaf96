#include "kvstore/auth/policy_cache.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/health/health.h"
#include "kvstore/auth/auth_changes.h"
#include "kvstore/auth/auth_rows.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/service/router.h"
#include "kvstore/service/system_rows.h"

namespace troupe {
namespace {

// Until the first load, so that a node that has just started admits users without delay.
constexpr Duration kFirstPollInterval = absl::Milliseconds(100);
// A later answer would hardly extend the policy's life.
constexpr Duration kPolicyReadTimeout = absl::Seconds(3);
constexpr Duration kReportStaleAfter = absl::Seconds(10);
// A node without a cluster map assumes this version, at which roles grant the least.
constexpr uint32_t kVersionOfLeastRights = kNewestClusterVersion;

constexpr char kStaleSubject[] = "access policy";
constexpr char kUnreadableSubject[] = "access policy rows";
constexpr char kPolicyLimitSubject[] = "access policy limit";

std::string RemedyForUnreadable(const std::string& key) {
  const std::string name = key.substr(key.find('/') + 1);
  if (key.starts_with(kUserKeyPrefix) && IsUserName(name)) {
    return "run `troupe auth user remove " + UserArgument(name) + "`, or add the user again";
  }
  if (key.starts_with(kRoleKeyPrefix) && (IsAuthName(name) || IsEtcdRoleName(name))) {
    return "run `troupe auth role remove " + UserArgument(name) + "` once no user has it, or add the role again";
  }
  if (key.starts_with(kTokenKeyPrefix) && IsAuthName(name)) return "run `troupe auth token revoke " + name + "`";
  return "this release does not know the row; check that all nodes run the same one";
}

void ReportUnreadable(const AuthRows& rows, Health& health) {
  if (rows.unreadable.empty()) {
    health.EndWarning(kUnreadableSubject, "all stored users, roles and tokens are readable again");
    return;
  }
  health.Warn(kUnreadableSubject, {.summary = "some stored users, roles or tokens are unreadable, and grant nothing",
                                   .remedy = RemedyForUnreadable(rows.unreadable.begin()->first),
                                   .details = absl::StrCat(rows.unreadable.size(), " in all, such as ",
                                                           KeyForPeople(rows.unreadable.begin()->first))});
}

void ReportPolicySize(const std::vector<KeyRecord>& stored, Health& health) {
  size_t bytes = 0;
  for (const KeyRecord& row : stored) bytes += row.key.size() + row.record.value.size();
  const size_t percent = std::max(100 * stored.size() / auth::kMaxRows, 100 * bytes / auth::kMaxRowBytes);
  if (percent < 80) {
    health.EndWarning(kPolicyLimitSubject, "the users, roles and tokens are well below their limit again");
    return;
  }
  health.Warn(kPolicyLimitSubject, {.summary = "the users, roles and tokens are near their limit",
                                    .remedy = "run `troupe auth token list`, and remove unused tokens, users and roles",
                                    .details = absl::StrCat(percent, "% used")});
}

}  // namespace

PolicyCache::PolicyCache(Router& router, SystemRows& rows, Health& health, PolicyUse use)
    : router_(router),
      executor_(router.executor()),
      rows_(rows),
      health_(health),
      use_(use),
      policy_(use.any() ? nullptr : std::make_shared<const AuthPolicy>()) {}

void PolicyCache::Start() {
  if (enabled()) Tick();
}

absl::StatusOr<uint32_t> PolicyCache::ClusterVersion() const {
  const std::shared_ptr<const ClusterMap> map = router_.routes().shared_map();
  if (map->nodes.empty()) return absl::UnavailableError("this node has no cluster map yet; retry in a moment");
  return map->version;
}

absl::StatusOr<std::shared_ptr<const AuthPolicy>> PolicyCache::Current() const {
  const Instant now = executor_.Now();
  const MutexLock lock(mutex_);
  if (!enabled() || (confirmed_.number >= required_ && now < confirmed_.at + kMaxAge)) return policy_;
  // The caller is not authenticated yet, so the details, which name nodes, are only in the status.
  return absl::UnavailableError(
      policy_ == nullptr ? "this node has not loaded the users and roles yet; retry, or use another node"
                         : "this node cannot confirm that its users and roles are current, because their shard does "
                           "not answer; retry, or use another node");
}

std::shared_ptr<const AuthPolicy> PolicyCache::Latest() const {
  const MutexLock lock(mutex_);
  return policy_;
}

void PolicyCache::Refresh(Duration timeout, absl::AnyInvocable<void()> done) {
  if (!enabled()) return done();
  auto [confirmed, reply] = MakeFuture<void>(executor_, executor_.Now() + timeout);
  uint64_t number = 0;
  {
    const MutexLock lock(mutex_);
    number = requests_ + 1;
    waiters_.push_back({number, std::move(reply)});
  }
  Load();
  std::move(confirmed).Then([this, number, done = std::move(done)](const absl::Status&) mutable {
    {
      const MutexLock lock(mutex_);
      required_ = std::max(required_, number);
    }
    done();
  });
}

void PolicyCache::Tick() {
  // Before that, a read could go to the wrong shard.
  if (router_.routes().knows_shards()) Poll();
  ReportIfStale();
  ReleasableMutexLock lock(mutex_);
  const Duration interval = policy_ == nullptr ? kFirstPollInterval : kPollInterval;
  lock.Unlock();
  (void)executor_.RunAt(executor_.Now() + interval, [this] { Tick(); });
}

void PolicyCache::Poll() {
  ReleasableMutexLock lock(mutex_);
  const Sent sent = NextRequest();
  if (!first_poll_.has_value()) first_poll_ = sent.at;
  lock.Unlock();
  rows_.Read(SystemKind::kAuth, kAuthRevisionKey, kPolicyReadTimeout)
      .Then([this, sent](const absl::StatusOr<std::optional<Record>>& revision) {
        const uint32_t version = ClusterVersion().value_or(kVersionOfLeastRights);
        bool changed = false;
        {
          const MutexLock answer_lock(mutex_);
          if (!revision.ok()) {
            last_error_ = revision.status();
          } else if (policy_ != nullptr && *revision == revision_ && version == policy_version_) {
            Confirm(sent);
          } else {
            changed = true;
          }
        }
        if (changed) Load();
        AnswerWaiters();
      });
}

void PolicyCache::Load() {
  ReleasableMutexLock lock(mutex_);
  load_again_ = loading_;
  if (std::exchange(loading_, true)) return;
  const Sent sent = NextRequest();
  lock.Unlock();
  rows_.List(SystemKind::kAuth, kAuthKeyPrefix, kPolicyReadTimeout)
      .Then([this, sent](const absl::StatusOr<std::vector<KeyRecord>>& stored) {
        if (stored.ok()) Install(*stored, sent);
        bool again = false;
        {
          const MutexLock answer_lock(mutex_);
          if (!stored.ok()) last_error_ = stored.status();
          loading_ = false;
          again = load_again_;
        }
        if (again) Load();
        AnswerWaiters();
      });
}

void PolicyCache::Install(const std::vector<KeyRecord>& stored, Sent sent) {
  const AuthRows rows = AuthRows::Decode(stored);
  ReportUnreadable(rows, health_);
  ReportPolicySize(stored, health_);
  const uint32_t version = ClusterVersion().value_or(kVersionOfLeastRights);
  // After the swap this holds the old policy, which is then freed outside the lock.
  std::shared_ptr<const AuthPolicy> policy = std::make_shared<const AuthPolicy>(rows.ToPolicy(version));
  const MutexLock lock(mutex_);
  if (policy_ == nullptr || rows.revision != revision_ || version != policy_version_) policy_.swap(policy);
  policy_version_ = version;
  revision_ = rows.revision;
  Confirm(sent);
}

void PolicyCache::AnswerWaiters() {
  std::vector<Waiter> finished;
  {
    const MutexLock lock(mutex_);
    for (Waiter& waiter : std::exchange(waiters_, {})) {
      const bool waits = waiter.number > confirmed_.number && waiter.reply.awaited();
      (waits ? waiters_ : finished).push_back(std::move(waiter));
    }
  }
  for (Waiter& waiter : finished) waiter.reply(absl::OkStatus());
}

void PolicyCache::ReportIfStale() {
  const Instant now = executor_.Now();
  ReleasableMutexLock lock(mutex_);
  // An etcd port without authentication goes on serving by an old policy.
  const bool refuses_callers = use_.tls || policy_ == nullptr || policy_->etcd_auth_enabled();
  const bool stale =
      refuses_callers && first_poll_.has_value() && now - std::max(*first_poll_, confirmed_.at) > kReportStaleAfter;
  const absl::Status error = last_error_;
  lock.Unlock();
  if (!stale) {
    health_.End(kStaleSubject, "the users and roles are current again");
    return;
  }
  health_.Report(now, kStaleSubject,
                 {.summary = use_.tls ? "the users and roles cannot be read, so only the admin certificate is accepted"
                                      : "the users and roles cannot be read, so etcd's port refuses all callers",
                  .remedy = "restore the quorum of the shard that stores them, or repair the network to its nodes",
                  .details = std::string(error.message()),
                  .own = true});
}

PolicyCache::Sent PolicyCache::NextRequest() { return {++requests_, executor_.Now()}; }

void PolicyCache::Confirm(Sent sent) {
  if (sent.number <= confirmed_.number) return;
  confirmed_ = sent;
  last_error_ = absl::OkStatus();
}

}  // namespace troupe
