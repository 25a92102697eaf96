// The path of this header in release 0.1.
#include "cluster/operators/actor_service.h"  // IWYU pragma: export
