// The path of this header in release 0.1.
#include "actor/system/coordinated_shutdown.h"  // IWYU pragma: export
