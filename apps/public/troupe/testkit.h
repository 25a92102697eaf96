// Tests actors on one thread, in virtual time.
#ifndef TROUPE_APPS_PUBLIC_TROUPE_TESTKIT_H_
#define TROUPE_APPS_PUBLIC_TROUPE_TESTKIT_H_

#include "actor/testing/testkit.h"

#endif  // TROUPE_APPS_PUBLIC_TROUPE_TESTKIT_H_
