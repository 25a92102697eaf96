// The path of this header in release 0.1.
#include "actor/base/callback_guard.h"  // IWYU pragma: export
