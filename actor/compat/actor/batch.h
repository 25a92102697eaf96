// The path of this header in release 0.1.
#include "actor/message/batch.h"  // IWYU pragma: export
