// The path of this header in release 0.1.
#include "actor/message/actor_id.h"  // IWYU pragma: export
