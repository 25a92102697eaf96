// The path of this header in release 0.1.
#include "actor/timers/timer_wheel.h"  // IWYU pragma: export
