// Runs bcrypt for a node, so that a flood of logins delays nobody else.
//
// Hashes run on a few blocking threads. At a low priority, logins would time out on a busy machine. The clients'
// addresses take turns, so one address cannot keep another from logging in. A successful login is remembered, and needs
// no turn when it is repeated, so wrong passwords cannot lock out a running client. That shortcut answers without a
// hash, so it could be used to test passwords at the speed of the network. Therefore it holds only for the same user
// and address, and only until they have sent kMaxMisses other passwords.
#ifndef TROUPE_KVSTORE_ETCD_USERS_PASSWORD_CHECKER_H_
#define TROUPE_KVSTORE_ETCD_USERS_PASSWORD_CHECKER_H_

#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "absl/functional/any_invocable.h"
#include "actor/base/mutex.h"
#include "actor/executor/executor.h"
#include "cluster/operators/done.h"
#include "kvstore/auth/policy.h"
#include "kvstore/auth/token.h"

namespace troupe::etcd {

// Thread-safe, and never blocks. The executor must stop before it is destroyed.
class PasswordChecker {
 public:
  // Both are below what the port's budget gives to logins, which leaves calls for those that are remembered.
  static constexpr size_t kMaxWaiting = 512;
  static constexpr size_t kMaxWaitingOfAddress = 192;
  static constexpr size_t kMaxRemembered = 8192;
  static constexpr int kMaxMisses = 16;

  struct Login {
    std::string address;  // the client's, without its port
    StoredPassword stored = {};
    std::string password;
    std::function<bool()> abandoned = [] { return false; };  // then its turn is skipped
  };

  // `threads` is the most blocking threads of the executor that it uses at once.
  PasswordChecker(Executor& executor, int threads, RandomBytes random = SecureRandomBytes);

  // Gives the token, or kAuthenticationFailed. Both functions may also fail with kTooManyRequests, or after Close with
  // kUnavailable.
  void Check(Login login, Done<std::string> done);
  // Gives the bcrypt hash of a password that is to be set. If that is the `current` one, the hash is the same as
  // before. These jobs take their turns as if they came from one more address.
  void Hash(std::string password, std::optional<StoredPassword> current, Done<std::string> done);

  // Refuses the waiting jobs and all later ones, so that a stopping node does not wait for them.
  void Close();

 private:
  struct Job {
    absl::AnyInvocable<absl::StatusOr<std::string>()> work;
    Done<std::string> done;
  };

  struct KnownLogin {
    std::string fingerprint;  // of the password
    std::string token;
    int misses = 0;
  };

  // `client` stands for a user's current password and an address.
  std::optional<std::string> Recall(const std::string& client, const std::string& fingerprint);
  void Remember(const std::string& client, KnownLogin login);

  void Enqueue(const std::string& address, Job job);
  // Runs jobs on a blocking thread until none waits.
  void RunJobs();
  // Gives none, and counts the calling thread as free, if no job waits.
  std::optional<Job> TakeNextJob();

  Executor& executor_;
  const int threads_;
  const RandomBytes random_;
  const std::string fingerprint_key_;

  Mutex mutex_;
  std::map<std::string, std::deque<Job>> waiting_ TROUPE_GUARDED_BY(mutex_);  // by address; none is empty
  size_t waiting_count_ TROUPE_GUARDED_BY(mutex_) = 0;
  std::string last_address_ TROUPE_GUARDED_BY(mutex_);  // whose turn it was last
  int busy_threads_ TROUPE_GUARDED_BY(mutex_) = 0;
  bool closed_ TROUPE_GUARDED_BY(mutex_) = false;
  std::map<std::string, KnownLogin> logins_ TROUPE_GUARDED_BY(mutex_);  // by client
  std::deque<std::string> remembered_ TROUPE_GUARDED_BY(mutex_);        // those clients, oldest first
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_USERS_PASSWORD_CHECKER_H_
