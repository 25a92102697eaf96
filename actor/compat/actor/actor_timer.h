// The path of this header in release 0.1.
#include "actor/cell/actor_timer.h"  // IWYU pragma: export
