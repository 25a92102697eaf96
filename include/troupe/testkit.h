// Tests actors on one thread, in virtual time.
#ifndef TROUPE_INCLUDE_TROUPE_TESTKIT_H_
#define TROUPE_INCLUDE_TROUPE_TESTKIT_H_

#include "actor/testing/testkit.h"

#endif  // TROUPE_INCLUDE_TROUPE_TESTKIT_H_
