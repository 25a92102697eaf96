// The path of this header in release 0.1.
#include "actor/patterns/retry_ask.h"  // IWYU pragma: export
