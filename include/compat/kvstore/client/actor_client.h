// The path of releases up to 0.3.
#include "clients/cpp/actor_client.h"
