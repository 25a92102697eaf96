// Tests virtual and durable actors on a simulated cluster. A test that includes this also depends on @troupe//:node.
#ifndef TROUPE_INCLUDE_TROUPE_TEST_CLUSTER_H_
#define TROUPE_INCLUDE_TROUPE_TEST_CLUSTER_H_

#include "actor/testing/testkit.h"
#include "server/testing/test_cluster.h"

#endif  // TROUPE_INCLUDE_TROUPE_TEST_CLUSTER_H_
