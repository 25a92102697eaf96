// The path of this header in release 0.1.
#include "actor/testing/testkit.h"  // IWYU pragma: export
