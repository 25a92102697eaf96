// The path of this header in release 0.1.
#include "actor/timers/cron.h"  // IWYU pragma: export
