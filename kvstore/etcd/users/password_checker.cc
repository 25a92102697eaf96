#include "kvstore/etcd/users/password_checker.h"

#include <utility>

#include "cluster/health/capacity.h"
#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/users/password.h"

namespace troupe::etcd {
namespace {

constexpr size_t kFingerprintKeyBytes = 32;
// Only roots set passwords, and must be able to while logins fill the queue.
constexpr char kAddressOfNewPasswords[] = "new passwords";
constexpr Capacity kWaitingLogins{.what = "etcd logins that wait for a password check",
                                  .remedy = "find the client with a wrong password in the audit log"};

absl::Status CheckerClosed() { return absl::UnavailableError("this node is stopping: connect to another"); }

}  // namespace

PasswordChecker::PasswordChecker(Executor& executor, int threads, RandomBytes random)
    : executor_(executor),
      threads_(threads),
      random_(std::move(random)),
      // The key only keeps the fingerprints in a memory dump from being looked up in a prepared table.
      fingerprint_key_(random_(kFingerprintKeyBytes).value_or("")) {}

void PasswordChecker::Check(Login login, Done<std::string> done) {
  // A new password has a new token ID, so the logins with the old one are no longer found.
  const std::string client = login.stored.token_id + '\0' + login.address;
  const std::string fingerprint = HmacSha256(fingerprint_key_, client + '\0' + login.password);
  if (std::optional<std::string> token = Recall(client, fingerprint)) return done(*std::move(token));
  const std::string address = login.address;
  auto check = [this, login = std::move(login), client, fingerprint]() -> absl::StatusOr<std::string> {
    if (login.abandoned()) return kTimedOut();
    // When many clients start together, only the first of them needs a hash.
    if (std::optional<std::string> token = Recall(client, fingerprint)) return *std::move(token);
    std::optional<std::string> token = TokenOfPassword(login.stored, login.password);
    if (!token.has_value()) return kAuthenticationFailed();
    Remember(client, {.fingerprint = fingerprint, .token = *token});
    return *std::move(token);
  };
  Enqueue(address, {std::move(check), std::move(done)});
}

void PasswordChecker::Hash(std::string password, std::optional<StoredPassword> current, Done<std::string> done) {
  auto hash = [this, password = std::move(password), current = std::move(current)]() -> absl::StatusOr<std::string> {
    std::optional<std::string> same = current.has_value() ? HashIfRight(*current, password) : std::nullopt;
    if (same.has_value()) return *std::move(same);
    return HashPassword(password, random_);
  };
  Enqueue(kAddressOfNewPasswords, {std::move(hash), std::move(done)});
}

void PasswordChecker::Close() {
  ReleasableMutexLock lock(mutex_);
  closed_ = true;
  waiting_count_ = 0;
  auto refused = std::exchange(waiting_, {});
  lock.Unlock();
  for (auto& [address, jobs] : refused) {
    for (Job& job : jobs) job.done(CheckerClosed());
  }
}

std::optional<std::string> PasswordChecker::Recall(const std::string& client, const std::string& fingerprint) {
  const MutexLock lock(mutex_);
  const auto found = logins_.find(client);
  if (found == logins_.end() || found->second.misses >= kMaxMisses) return std::nullopt;
  if (found->second.fingerprint == fingerprint) return found->second.token;
  ++found->second.misses;
  return std::nullopt;
}

void PasswordChecker::Remember(const std::string& client, KnownLogin login) {
  const MutexLock lock(mutex_);
  if (!logins_.insert_or_assign(client, std::move(login)).second) return;
  remembered_.push_back(client);
  if (remembered_.size() <= kMaxRemembered) return;
  logins_.erase(remembered_.front());
  remembered_.pop_front();
}

void PasswordChecker::Enqueue(const std::string& address, Job job) {
  ReleasableMutexLock lock(mutex_);
  const size_t of_address = waiting_.contains(address) ? waiting_.at(address).size() : 0;
  kWaitingLogins.Report(waiting_count_, kMaxWaiting);
  kWaitingLogins.Report(of_address, kMaxWaitingOfAddress);
  const bool full =
      (waiting_count_ >= kMaxWaiting && address != kAddressOfNewPasswords) || of_address >= kMaxWaitingOfAddress;
  if (!closed_ && !full && busy_threads_ < threads_ && executor_.RunBlocking([this] { RunJobs(); })) {
    ++busy_threads_;
  }
  absl::Status refusal;
  // If the executor has refused the first thread, none would ever take the job.
  if (full || busy_threads_ == 0) refusal = kTooManyRequests();
  if (closed_) refusal = CheckerClosed();
  if (!refusal.ok()) {
    lock.Unlock();
    return job.done(refusal);
  }
  waiting_[address].push_back(std::move(job));
  ++waiting_count_;
}

void PasswordChecker::RunJobs() {
  while (std::optional<Job> job = TakeNextJob()) job->done(job->work());
}

std::optional<PasswordChecker::Job> PasswordChecker::TakeNextJob() {
  const MutexLock lock(mutex_);
  if (waiting_.empty()) {
    --busy_threads_;
    return std::nullopt;
  }
  auto next = waiting_.upper_bound(last_address_);
  if (next == waiting_.end()) next = waiting_.begin();
  last_address_ = next->first;
  Job job = std::move(next->second.front());
  next->second.pop_front();
  if (next->second.empty()) waiting_.erase(next);
  --waiting_count_;
  return job;
}

}  // namespace troupe::etcd
