// The path of this header in release 0.1.
#include "actor/patterns/topic_pattern.h"  // IWYU pragma: export
