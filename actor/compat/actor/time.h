// The path of this header in release 0.1.
#include "actor/base/time.h"  // IWYU pragma: export
