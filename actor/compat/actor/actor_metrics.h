// The path of this header in release 0.1.
#include "actor/metrics/actor_metrics.h"  // IWYU pragma: export
