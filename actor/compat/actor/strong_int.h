// The path of this header in release 0.1.
#include "actor/base/strong_int.h"  // IWYU pragma: export
