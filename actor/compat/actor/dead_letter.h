// The path of this header in release 0.1.
#include "actor/message/dead_letter.h"  // IWYU pragma: export
