"""The API headers that the docs and examples of release 0.5 (63d6b6c7) name beyond those of 0.4, by public label."""

HEADERS = {
    "//:actor": [
        "actor/cell/message_trace.h",
        "actor/executor/thread_executor_options.h",
        "actor/executor/thread_placement.h",
        "actor/system/actor_types.h",
    ],
    "//:client": ["clients/cpp/messaging/messaging_client.h"],
    "//:messages": ["cluster/app/messages.h"],
    "//:node": ["server/runtime/node_main.h"],
}
