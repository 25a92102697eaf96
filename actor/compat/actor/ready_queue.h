// The path of this header in release 0.1.
#include "actor/executor/ready_queue.h"  // IWYU pragma: export
