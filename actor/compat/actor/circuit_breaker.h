// The path of this header in release 0.1.
#include "actor/patterns/circuit_breaker.h"  // IWYU pragma: export
