/// A client for Troupe clusters. Start with [TroupeClient].
library;

import 'src/client.dart';

export 'src/actor_ref.dart' show ActorRef;
export 'src/caller.dart' show CallOptions;
export 'src/client.dart' show TroupeClient;
export 'src/durable_topic.dart'
    show ConsumerBatch, DurableTopic, Fetched, NewMessage, Retention, StoredMessage, TopicInfo;
export 'src/errors.dart' hide codeOfFailure, describeFailure, exceptionFor;
export 'src/kv.dart' show Condition, Entry, Kv;
export 'src/log.dart' show Log;
export 'src/pubsub.dart' show Gap, Message, PubSub, Receipt, Subscription, SubscriptionEvent;
export 'src/state_pool.dart' show StateOperation, StatePool, StateUpdate, StateValue;
export 'src/worker_pool.dart' show Task, TaskFailure, TaskHandler, TaskResult, TaskSuccess, Worker, WorkerPool;
