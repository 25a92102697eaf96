// The work of an import grows only with the size of its request. This binary's operator new counts the allocations,
// which stand for that work and, unlike CPU time, are the same on every machine.
#include <gtest/gtest.h>

#include <atomic>
#include <cstdint>
#include <cstdlib>

#include "absl/strings/str_cat.h"
#include "kvstore/auth/auth_rows.h"
#include "kvstore/etcd/users/password.h"
#include "kvstore/etcd/users/user_import.h"

namespace {

std::atomic<int64_t> allocations{0};

}  // namespace

// The sanitizers bring their own operator new. With them, only the results of the imports are checked.
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
void* operator new(size_t bytes) {
  allocations.fetch_add(1, std::memory_order_relaxed);
  void* const memory = std::malloc(bytes);
  if (memory == nullptr) std::abort();
  return memory;
}
void operator delete(void* memory) noexcept { std::free(memory); }
void operator delete(void* memory, size_t) noexcept { std::free(memory); }
#endif

namespace troupe::etcd {
namespace {

// Each user has all roles. Returns the code of the import.
absl::StatusCode ImportInLinearTime(int users, int roles, int ranges_of_role, AuthRows& rows) {
  auth::v1::ImportEtcdUsersRequest request;
  request.set_keyspace("default");
  for (int i = 0; i < roles; ++i) {
    auto& role = *request.add_roles();
    role.set_name(absl::StrCat("the-role-", i));
    for (int j = 0; j < ranges_of_role; ++j) {
      auth::v1::EtcdPermission& permission = *role.add_permissions();
      permission.set_key(absl::StrCat(j));
      permission.set_read(true);
    }
  }
  for (int i = 0; i < users; ++i) {
    auto& user = *request.add_users();
    user.set_name(absl::StrCat("user", i));
    for (const auto& role : request.roles()) user.add_roles(role.name());
  }
  const int64_t before = allocations;
  const absl::StatusCode code = ImportUsers(request, /*tls_required=*/false, SecureRandomBytes, rows).status().code();
  const int64_t items = users + users * roles + roles * ranges_of_role;
  EXPECT_LE(allocations - before, 100 * items);
  return code;
}

TEST(ImportCostTest, TooManyGrantsAreRefusedCheaply) {
  AuthRows rows;
  EXPECT_EQ(ImportInLinearTime(/*users=*/400, /*roles=*/256, /*ranges_of_role=*/1, rows),
            absl::StatusCode::kOutOfRange);
}

TEST(ImportCostTest, ARepeatedImportDoesNotCheckAllUsersForEachRange) {
  AuthRows rows;
  for (int round = 0; round < 2; ++round) {
    EXPECT_EQ(ImportInLinearTime(/*users=*/400, /*roles=*/4, /*ranges_of_role=*/64, rows), absl::StatusCode::kOk);
  }
}

}  // namespace
}  // namespace troupe::etcd
