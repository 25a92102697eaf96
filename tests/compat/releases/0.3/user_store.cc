// Creates, reads, updates and deletes users.
//   user_store --data-dir=n1
//   troupe ask users CreateUser '{"name":"Ada","email":"ada@example.com"}'
//
// The users are in the memory of one actor, and are neither stored nor replicated. When its node stops, another node's
// instance takes over the name and starts empty. Keep data that must last in the key-value store, as visits.cc does.
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "apps/examples/user_store.pb.h"
#include "troupe/node.h"

using users::v1::CreateUser;
using users::v1::DeleteUser;
using users::v1::GetUser;
using users::v1::UpdateUser;
using users::v1::User;

TROUPE_REPLY(CreateUser, User);
TROUPE_REPLY(GetUser, User);
TROUPE_REPLY(UpdateUser, User);

class UserStore : public troupe::Actor<UserStore> {
 public:
  explicit UserStore(std::atomic<size_t>* count) : count_(count) { *count_ = 0; }

  absl::StatusOr<User> Handle(CreateUser create, Context&) {
    if (users_.size() == kMaxUsers) return absl::ResourceExhaustedError("the store is full; delete a user first");
    User user;
    user.set_id(++last_id_);
    user.set_name(create.name());
    user.set_email(create.email());
    return Save(user);
  }

  absl::StatusOr<User> Handle(GetUser get, Context&) {
    if (!users_.contains(get.id())) return NotFound(get.id());
    return users_.at(get.id());
  }

  absl::StatusOr<User> Handle(UpdateUser update, Context&) {
    if (!users_.contains(update.id())) return NotFound(update.id());
    User user = users_.at(update.id());
    if (update.has_name()) user.set_name(update.name());
    if (update.has_email()) user.set_email(update.email());
    return Save(user);
  }

  absl::Status Handle(DeleteUser request, Context&) {
    if (users_.erase(request.id()) == 0) return NotFound(request.id());
    *count_ = users_.size();
    return absl::OkStatus();
  }

 private:
  static constexpr size_t kMaxUsers = 1000;
  static constexpr size_t kMaxFieldBytes = 256;

  static absl::Status NotFound(uint32_t id) { return absl::NotFoundError(absl::StrCat("no user has the id ", id)); }

  absl::StatusOr<User> Save(const User& user) {
    if (user.name().empty()) return absl::InvalidArgumentError("a user needs a name");
    if (user.name().size() > kMaxFieldBytes || user.email().size() > kMaxFieldBytes) {
      return absl::InvalidArgumentError(absl::StrCat("a name or email may have at most ", kMaxFieldBytes, " bytes"));
    }
    users_[user.id()] = user;
    *count_ = users_.size();
    return user;
  }

  std::map<uint32_t, User> users_;
  uint32_t last_id_ = 0;
  std::atomic<size_t>* const count_;
};

int main(int argc, char** argv) {
  std::atomic<size_t> count = 0;  // Atomic, because /metrics reads it on another thread.
  troupe::App app;
  app.Named<UserStore, CreateUser, GetUser, UpdateUser, DeleteUser>("users", &count);
  app.Gauge("user_store_users", "Users in this node's store.", [&count] { return static_cast<double>(count); });
  return troupe::NodeMain(argc, argv, std::move(app));
}
