// Implements the client's interface that release 0.6 extended. Never edit a class to make it compile
// (docs/internals/releasing.md).
#ifndef TROUPE_TESTS_COMPAT_MOCKS_RELEASE_0_6_H_
#define TROUPE_TESTS_COMPAT_MOCKS_RELEASE_0_6_H_

#include "tests/compat/mocks/release_0_5.h"
#include "troupe/client.h"

namespace troupe::release_0_6 {

struct FullMockBackupApi : release_0_5::FullMockBackupApi {
  absl::StatusOr<HeldShard> HoldLiveShard(uint32_t position, absl::Duration timeout) override;
};

}  // namespace troupe::release_0_6

#endif  // TROUPE_TESTS_COMPAT_MOCKS_RELEASE_0_6_H_
