// The path of this header in release 0.1.
#include "actor/metrics/actor_kind.h"  // IWYU pragma: export
