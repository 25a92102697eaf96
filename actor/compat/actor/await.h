// The path of this header in release 0.1.
#include "actor/message/await.h"  // IWYU pragma: export
