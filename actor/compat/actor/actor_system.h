// The path of this header in release 0.1.
#include "actor/system/actor_system.h"  // IWYU pragma: export
