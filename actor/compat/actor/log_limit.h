// The path of this header in release 0.1.
#include "actor/base/log_limit.h"  // IWYU pragma: export
