// Implements the client's interfaces that release 0.5 extended. Never edit a class to make it compile
// (docs/internals/releasing.md).
#ifndef TROUPE_TESTS_COMPAT_MOCKS_RELEASE_0_5_H_
#define TROUPE_TESTS_COMPAT_MOCKS_RELEASE_0_5_H_

#include "tests/compat/mocks/release_0_4.h"
#include "troupe/client.h"

namespace troupe::release_0_5 {

struct FullMockBackupApi : release_0_4::FullMockBackupApi {
  absl::StatusOr<RestoredKeys> RestoreMissingKeys(const std::vector<Key>& keys, absl::Duration timeout) override;
  absl::StatusOr<RestoreRecord> RecordRestore(const RestoreRecord& record, uint64_t replaces,
                                              absl::Duration timeout) override;
};

struct FullMockVirtualActorApi : release_0_4::FullMockVirtualActorApi {
  absl::StatusOr<actor::v1::ActorStatus> GetActorStatus(const actor::v1::GetActorStatusRequest& request,
                                                        absl::Duration timeout) override;
};

}  // namespace troupe::release_0_5

#endif  // TROUPE_TESTS_COMPAT_MOCKS_RELEASE_0_5_H_
