/// Runs the commands of clients/conformance/README.md, in a native program or a page.
library;

import 'dart:async';
import 'dart:convert';

import 'package:troupe/troupe.dart';

import 'recording.dart';
import 'values.dart';

typedef Json = Map<String, Object?>;

/// Bytes that are encoded only when their line is printed.
class Base64 {
  Base64(this.bytes);
  final List<int> bytes;
  String toJson() => base64.encode(bytes);
}

/// Bytes in a script are decoded already.
List<int> decode(Object? bytes) => bytes is String ? base64.decode(bytes) : bytes as List<int>;

extension type Command(Json json) {
  T get<T>(String name) => json[name] as T;
  String text(String name) => get(name);
  List<T> list<T>(String name) => get<List<Object?>>(name).cast();
  List<int> bytes(String name) => decode(json[name]);
  List<int>? optionalBytes(String name) => json[name] == null ? null : bytes(name);
  List<List<int>> byteLists(String name) => list<Object?>(name).map(decode).toList();
  BigInt? uint64(String name) => json[name] == null ? null : BigInt.parse(text(name));
  Duration? duration(String name) => json[name] == null ? null : Duration(milliseconds: get(name));
  bool get inOrder => json['spread'] != true;
  CallOptions get options => CallOptions(timeout: duration('timeout_ms'));

  Condition? get condition => switch (uint64('if_version')) {
    final version? => Condition.version(version),
    null => json['if_absent'] == true ? const Condition.absent() : null,
  };

  void emit(Json event) => write({'stream': json['id'], 'event': event});
  void emitError(Object error) => emit({'error': encodeError(error)});
}

/// `crash` ends the process with 1.
late final ({TroupeClient Function(Command) newClient, void Function(String) printLine, Future<void> Function() crash})
platform;
TroupeClient? connected;
final closers = <int, Future<void> Function(Duration timeout)>{};
final subscriptions = <int, Subscription>{};
Recording? recording;
var scripts = <List<Command>>[];

TroupeClient get client => connected!;

void printJson(Json line) => platform.printLine(jsonEncode(line));
void write(Json line) => (recording?.add ?? printJson)(line);

String upperSnake(Enum value) => value.name.replaceAllMapped(RegExp('[A-Z]'), (m) => '_${m[0]}').toUpperCase();

Json encodeError(Object error) => switch (error) {
  TroupeException(:final code, :final reason, :final message) => {
    'code': upperSnake(code),
    'unknown': error is UnknownOutcomeException,
    if (reason != null) 'reason': upperSnake(reason),
    'message': message,
  },
  _ => {'code': 'BUG', 'message': '$error'},
};

Future<Json> connect(Command c) async {
  await connected?.close();
  connected = platform.newClient(c);
  return {};
}

Future<Json> subscribe(Command c) async {
  final subscription = await client.pubsub.subscribe(
    c.text('pattern'),
    group: c.get('group'),
    client: c.get('client'),
    options: c.options,
  );
  var rejections = c.get<int>('reject');
  final handling = subscription.handle((message) async {
    c.emit({'topic': message.topic, 'data': Base64(message.data), 'id': message.id});
    if (c.duration('ms') case final pause?) await Future<void>.delayed(pause);
    if (message.needsAck && rejections-- > 0) throw Exception('rejected');
  }, onGap: (_) => c.emit({'gap': true}));
  unawaited(handling.catchError(c.emitError));
  subscriptions[c.get('id')] = subscription;
  closers[c.get('id')] = (timeout) => subscription.close(timeout: timeout);
  return {};
}

Future<Json> work(Command c) async {
  Future<List<int>> handle(Task task) async {
    c.emit({'data': Base64(task.data), 'attempt': task.attempt});
    if (c.get('stall')) await Completer<void>().future;
    if (latin1.decode(task.data) == 'fail') throw const ApplicationException(Code.failedPrecondition, 'refused');
    if (latin1.decode(task.data) == 'throw') throw const OutOfMemoryError();
    if (latin1.decode(task.data) == 'exit') {
      await Future<void>.delayed(const Duration(milliseconds: 200), platform.crash);
    }
    if (c.duration('ms') case final pause?) await Future<void>.delayed(pause);
    return task.data.reversed.toList();
  }

  final worker = await client.workerPool(c.text('pool')).work(handle, size: c.get('size'), options: c.options);
  unawaited(worker.done.catchError(c.emitError));
  closers[c.get('id')] = (timeout) => worker.close(timeout: timeout);
  return {};
}

Json consume(Command c) {
  var closed = false;
  Future<void> loop(DurableTopic topic) async {
    while (!closed) {
      final batch = await topic.nextBatch(c.text('consumer'), wait: const Duration(seconds: 10));
      if (closed) return;
      for (final message in batch.messages) {
        c.emit({'sequence': '${message.sequence}', 'data': Base64(message.data)});
      }
      await batch.commit();
    }
  }

  unawaited(loop(client.topic(c.text('topic'))).catchError(c.emitError));
  closers[c.get('id')] = (_) async => closed = true;
  return {};
}

Future<Json> take(Command c) async {
  final sequences = <String>[];
  while (sequences.length < c.get<int>('count')) {
    final batch = await client.topic(c.text('topic')).nextBatch(c.text('consumer'), wait: const Duration(seconds: 10));
    sequences.addAll(batch.messages.map((message) => '${message.sequence}'));
    await batch.commit();
  }
  return {'sequences': sequences.sublist(0, c.get('count'))};
}

Future<Json> tally(Stream<Entry<List<int>>> entries) async {
  var (count, bytes) = (0, 0);
  Entry<List<int>>? last;
  await for (final entry in entries) {
    count++;
    bytes += entry.value.length;
    last = entry;
  }
  return {'count': count, 'bytes': bytes, if (last != null) ...encodeEntry(last)};
}

Json encodeEntry(Entry<List<int>> entry) => {
  'found': true,
  'key': Base64(entry.key),
  'value': Base64(entry.value),
  'version': '${entry.version}',
};

Json encodeState(StateValue state) => {'version': '${state.version}', 'value': state.value};

Json encodeResult(TaskResult result) => switch (result) {
  TaskSuccess(:final data) => {'data': Base64(data)},
  TaskFailure(:final error) => {'error': encodeError(error)},
};

StateOperation decodeOperation(Command c) => switch (c.text('op')) {
  'set' => StateOperation.set(c.list('path'), c.get('value')),
  'add' => StateOperation.add(c.list('path'), c.get('value')),
  _ => StateOperation.remove(c.list('path')),
};

Future<Json> run(Command c) async {
  final options = c.options;
  late final kv = client.binaryKv;
  late final key = c.bytes('key');
  late final actor = client.actor(c.text('actor'));
  late final topic = client.topic(c.text('topic'));
  late final state = client.statePool(c.text('pool'));
  switch (c.text('op')) {
    case 'connect':
      return connect(c);
    case 'close':
      await closers.remove(c.get<int>('stream'))!(options.timeout!);
    case 'drain':
      await subscriptions[c.get<int>('stream')]!.drainAndClose(timeout: options.timeout!);
    case 'consume':
      return consume(c);
    case 'take':
      return take(c);
    case 'await_events':
      await recording!.awaitEvents(c.get('stream'), c.get('count'));
    case 'tally':
      return tally(kv.list(c.bytes('prefix'), options: options));
    case 'get':
      final entry = await kv.get(key, options: options);
      if (entry != null) return encodeEntry(entry);
    case 'set':
      final ttl = c.duration('ttl_ms');
      return {'version': '${await kv.set(key, c.bytes('value'), condition: c.condition, ttl: ttl, options: options)}'};
    case 'delete':
      return {'deleted': await kv.delete(key, condition: c.condition, options: options)};
    case 'increment':
      return {'value': '${await kv.incrementBig(key, BigInt.parse(c.text('by')), options: options)}'};
    case 'list':
      final (from, to, reverse) = (c.optionalBytes('from_key'), c.optionalBytes('to_key'), c.json['reverse'] == true);
      final entries = kv.list(c.bytes('prefix'), from: from, to: to, reverse: reverse, options: options);
      return {'entries': await entries.map(encodeEntry).toList()};
    case 'ask':
      final once = c.get<String?>('idempotency_key');
      return {
        'reply': await actor.ask(c.text('method'), argument: c.get('arg'), idempotencyKey: once, options: options),
      };
    case 'exchange':
      return summaryOf(await actor.ask('exchange', argument: ownValues, options: options));
    case 'tell':
      await actor.tell(c.text('method'), argument: c.get('arg'), options: options);
    case 'publish':
      await Future.wait([
        for (final data in c.byteLists('data'))
          client.pubsub.publish(topic.name, data, to: c.get('to'), options: options),
      ]);
    case 'publish_acked':
      final (:acknowledged, :attempts) = await client.pubsub.publishAcked(
        c.text('topic'),
        c.bytes('data'),
        maxAttempts: c.get('max_attempts'),
        options: options,
      );
      return {'acknowledged': acknowledged, 'attempts': attempts};
    case 'subscribe':
      return subscribe(c);
    case 'topic_create':
      final created = await topic.create(
        maxMessages: c.get('max_messages'),
        maxAge: c.duration('max_age_ms'),
        maxBytes: c.get('max_bytes'),
        options: options,
      );
      return {'created': created};
    case 'topic_update':
      final limits = await topic.update(
        maxMessages: c.get('max_messages'),
        maxAge: c.duration('max_age_ms'),
        maxBytes: c.get('max_bytes'),
        options: options,
      );
      return {
        'max_messages': limits.maxMessages.toInt(),
        'max_age_ms': limits.maxAge.inMilliseconds,
        'max_bytes': limits.maxBytes.toInt(),
      };
    case 'topic_delete':
      return {'deleted': await topic.delete(options: options)};
    case 'append':
      final messages = c.list<Command>('messages').map((m) => NewMessage(m.bytes('data'), subject: m.text('subject')));
      return {'sequence': '${await topic.append(messages, options: options)}'};
    case 'fetch':
      final (:messages, :next, :skipped) = await topic.fetch(
        consumer: c.text('consumer'),
        filter: c.text('filter'),
        wait: c.duration('wait_ms')!,
        options: options,
      );
      return {
        'messages': [
          for (final m in messages) {'sequence': '${m.sequence}', 'subject': m.subject, 'data': Base64(m.data)},
        ],
        'next': '$next',
        'skipped': '$skipped',
      };
    case 'commit':
      await topic.commit(c.text('consumer'), c.uint64('next')!, rewind: c.json['rewind'] == true, options: options);
    case 'work':
      return work(c);
    case 'submit':
      final results = await client.workerPool(c.text('pool')).submitAll(c.byteLists('tasks'), options: options);
      return {'results': results.map(encodeResult).toList()};
    case 'state_create':
      return {
        'created': await state.create(initial: c.get('initial'), quotaBytes: c.get('quota_bytes'), options: options),
      };
    case 'state_quota':
      return {'quota_bytes': await state.setQuota(c.get('quota_bytes'), options: options)};
    case 'state_delete':
      return {'deleted': await state.delete(options: options)};
    case 'state_get':
      return encodeState(await state.get(c.list('path'), options: options));
    case 'state_update':
      final operations = c.list<Command>('operations').map(decodeOperation);
      final update = await state.update(operations, ifVersion: c.uint64('if_version'), options: options);
      return {'version': '${update.version}'};
    case 'state_watch':
      final values = state.watch(c.list('path'), options: options).map(encodeState);
      final listener = values.listen(c.emit, onError: c.emitError);
      closers[c.get('id')] = (_) => listener.cancel();
    case final op:
      throw UnsupportedError('this SDK has no $op');
  }
  return {};
}

Future<void> reply(Command command) async {
  Json outcome;
  try {
    outcome = {'ok': await run(command)};
  } on Object catch (error) {
    outcome = {'error': encodeError(error)};
  }
  write({'id': command.get<int>('id'), ...outcome});
}

void decodeAhead(Command c) {
  if (c.text('op') == 'set') c.json['value'] = c.bytes('value');
  if (c.text('op') == 'publish') c.json['data'] = c.byteLists('data');
}

Future<void> runScripts(Command c) async {
  switch (c.text('op')) {
    case 'load':
      recording = Recording();
      scripts = [for (final script in c.list<List<Object?>>('scripts')) script.cast<Command>()..forEach(decodeAhead)];
    case 'play':
      await Future.wait(scripts.map((script) => Future.forEach(script, reply)));
    case 'flush':
      recording!.lines.forEach(printJson);
      recording = null;
  }
  printJson({'id': c.get<int>('id'), 'ok': Json()});
}

void start(String line) {
  final command = jsonDecode(line) as Command;
  unawaited(const {'load', 'play', 'flush'}.contains(command.text('op')) ? runScripts(command) : reply(command));
}
