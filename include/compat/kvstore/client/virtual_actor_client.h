// The path of releases up to 0.3.
#include "clients/cpp/virtual_actor_client.h"
