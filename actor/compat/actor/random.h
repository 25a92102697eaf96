// The path of this header in release 0.1.
#include "actor/base/random.h"  // IWYU pragma: export
