// The path of this header in release 0.1.
#include "actor/executor/stall_detector.h"  // IWYU pragma: export
