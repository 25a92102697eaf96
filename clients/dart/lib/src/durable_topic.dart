import 'dart:typed_data';

import 'appender.dart';
import 'caller.dart';
import 'errors.dart';
import 'isolate_local.dart';
import 'wire.dart';

const _service = '/troupe.messaging.v1.DurableTopicService';

/// A message to append.
final class NewMessage {
  const NewMessage(this.data, {this.subject = ''});

  final List<int> data;

  /// Words that a filter can match, such as `eu.created`.
  final String subject;
}

final class StoredMessage {
  StoredMessage._(Fields stored)
    : sequence = stored.uint64('sequence'),
      time = DateTime.fromMillisecondsSinceEpoch(stored.int64('time_ms'), isUtc: true),
      subject = stored.string('subject'),
      data = stored.bytes('data');

  final BigInt sequence;
  final DateTime time;
  final String subject;
  final Uint8List data;

  /// The data as UTF-8.
  String get text => decodeText(data);
}

/// `next` is where to fetch next, and the cursor to commit once the messages are handled. `skipped` counts the messages
/// that retention had deleted before they could be fetched.
typedef Fetched = ({List<StoredMessage> messages, BigInt next, BigInt skipped});

/// `first` is the oldest message that is kept, and `last` the newest. `cursors` has each consumer's next message.
typedef TopicInfo = ({BigInt maxMessages, BigInt first, BigInt last, Map<String, BigInt> cursors});

/// A topic's limits, beyond which its oldest messages are deleted. A `maxAge` or `maxBytes` of zero is no limit. `bytes`
/// is the present size of the messages' data and subjects, or null if the node does not know it.
typedef Retention = ({BigInt maxMessages, Duration maxAge, BigInt maxBytes, BigInt? bytes});

Retention _retentionOf(Fields info) => (
  maxMessages: info.uint64('max_messages'),
  maxAge: Duration(milliseconds: info.int64('max_age_ms')),
  maxBytes: info.uint64('max_bytes'),
  bytes: info.json['bytes'] == null ? null : info.uint64('bytes'),
);

Json _limits(int? maxMessages, Duration? maxAge, int? maxBytes) {
  if ((maxMessages ?? 0) < 0 || (maxBytes ?? 0) < 0) invalid('maxMessages and maxBytes must not be negative');
  return {
    if (maxMessages != null) 'max_messages': '${exactInt('maxMessages', maxMessages)}',
    if (maxAge != null) 'max_age_ms': '${milliseconds('maxAge', maxAge)}',
    if (maxBytes != null) 'max_bytes': '${exactInt('maxBytes', maxBytes)}',
  };
}

/// A page of messages for a consumer, which remembers the cursor that it was fetched at.
final class ConsumerBatch {
  ConsumerBatch._(this._topic, this._consumer, Fields page)
    : messages = page.list<Fields>('messages').map(StoredMessage._).toList(),
      next = page.uint64('next'),
      skipped = page.uint64('skipped'),
      _cursor = page.uint64('cursor'),
      _rewinds = page.optionalString('rewinds');

  final List<StoredMessage> messages;
  final BigInt next;

  /// The number of messages that retention had deleted before they could be fetched.
  final BigInt skipped;
  final DurableTopic _topic;
  final String _consumer;
  final BigInt _cursor;
  final String? _rewinds;

  /// Moves the cursor past the messages, unless it has moved or was rewound since the fetch.
  Future<void> commit({CallOptions? options}) async {
    if (_cursor == next) return;
    final request = {'consumer': _consumer, 'next': '$next', 'if_cursor': '$_cursor', 'if_rewinds': ?_rewinds};
    await _topic._write('CommitCursor', request, options);
  }
}

/// A replicated log with consumer cursors.
final class DurableTopic {
  DurableTopic(this._caller, this._appender, this.name);

  final Caller _caller;
  final IsolateLocal<Appender> _appender;
  final String name;

  /// Returns false, and changes nothing, if the topic exists. It keeps 1,000,000 messages by default, and then
  /// refuses an append instead of deleting a message that a consumer has not read.
  ///
  /// [maxAge], of at least a second, and [maxBytes] are further limits.
  Future<bool> create({int? maxMessages, Duration? maxAge, int? maxBytes, CallOptions? options}) async =>
      (await _write('CreateTopic', _limits(maxMessages, maxAge, maxBytes), options)).flag('created');

  /// Changes the given limits, where zero means the default, and keeps the others.
  Future<Retention> update({int? maxMessages, Duration? maxAge, int? maxBytes, CallOptions? options}) async =>
      _retentionOf(await _write('UpdateTopic', _limits(maxMessages, maxAge, maxBytes), options));

  /// The limits beyond which the topic drops its oldest messages.
  Future<Retention> retention({CallOptions? options}) async =>
      _retentionOf(await _caller.call('$_service/DescribeTopic', {'topic': name}, options));

  /// Returns whether the topic existed.
  Future<bool> delete({CallOptions? options}) async => (await _write('DeleteTopic', {}, options)).flag('deleted');

  /// The topic's size and limits, and its consumers' cursors.
  Future<TopicInfo> describe({CallOptions? options}) async {
    final info = await _caller.call('$_service/DescribeTopic', {'topic': name}, options);
    return (
      maxMessages: info.uint64('max_messages'),
      first: info.uint64('first'),
      last: info.uint64('last'),
      cursors: {for (final each in info.list<Fields>('consumers')) each.string('name'): each.uint64('next')},
    );
  }

  /// Appends all messages or none, and returns the sequence number of the first.
  Future<BigInt> append(Iterable<NewMessage> messages, {CallOptions? options}) async {
    final encoded = [
      for (final each in messages) {'subject': each.subject, 'data': encodeBytes(each.data)},
    ];
    return _appender.value.append(name, encoded, options);
  }

  /// Reads from the sequence number [from], or else the cursor of [consumer], or else the oldest message.
  ///
  /// [filter] is a pattern for subjects. [wait] is how long to wait for a message, up to 20 s, and is added to the
  /// timeout.
  Future<Fetched> fetch({
    BigInt? from,
    String? consumer,
    String? filter,
    int? maxMessages,
    Duration wait = Duration.zero,
    CallOptions? options,
  }) async {
    final request = {'from': ?from?.toString(), 'consumer': ?consumer, 'filter': ?filter, 'max_messages': ?maxMessages};
    final page = await _fetch(request, wait, options);
    return (
      messages: page.list<Fields>('messages').map(StoredMessage._).toList(),
      next: page.uint64('next'),
      skipped: page.uint64('skipped'),
    );
  }

  /// Like [fetch] at the cursor of [consumer], but a rewind ends the wait, and the batch's commit cannot undo one.
  ///
  /// A new consumer gets its cursor first. If retention has deleted messages before the consumer could fetch them,
  /// [onGap] gets their number. By default, the client logs it.
  Future<ConsumerBatch> nextBatch(
    String consumer, {
    String? filter,
    int? maxMessages,
    Duration wait = Duration.zero,
    void Function(BigInt skipped)? onGap,
    CallOptions? options,
  }) async {
    final request = {'consumer': consumer, 'filter': ?filter, 'max_messages': ?maxMessages};
    final clock = Stopwatch()..start();
    // Waiting for a rewind needs the present cursor.
    var batch = await _fetchAtCursor(consumer, request, options);
    final left = wait - clock.elapsed;
    if (batch.messages.isEmpty && left > Duration.zero) {
      final page = await _fetch({...request, 'if_cursor': '${batch._cursor}'}, left, options);
      batch = ConsumerBatch._(this, consumer, page);
    }
    if (batch.skipped == BigInt.zero) return batch;
    if (onGap != null) {
      onGap(batch.skipped);
    } else {
      _caller.log('the consumer $consumer of $name has missed ${batch.skipped} messages, which retention has deleted');
    }
    return batch;
  }

  /// Moves a consumer's cursor; backwards only with [rewind].
  Future<void> commit(String consumer, BigInt next, {bool rewind = false, CallOptions? options}) =>
      _write('CommitCursor', {'consumer': consumer, 'next': '$next', 'rewind': rewind}, options);

  /// Returns whether the consumer existed.
  Future<bool> deleteConsumer(String consumer, {CallOptions? options}) async =>
      (await _write('DeleteConsumer', {'consumer': consumer}, options)).flag('deleted');

  /// Gives a new consumer a cursor at the oldest message, so that its lag shows even if it never commits.
  Future<ConsumerBatch> _fetchAtCursor(String consumer, Json request, CallOptions? options) async {
    final clock = Stopwatch()..start();
    final batch = ConsumerBatch._(this, consumer, await _fetch(request, Duration.zero, options));
    if (batch._cursor != BigInt.zero) return batch;
    try {
      await _write('CommitCursor', {'consumer': consumer, 'if_cursor': '0'}, _caller.remaining(options, clock));
    } on ClosedException {
      rethrow;
    } on TroupeException catch (error) {
      // A failed write, as to a full disk, must not keep the program from reading.
      _caller.log('the consumer $consumer of $name cannot create its cursor', error);
      return batch;
    }
    // Another client may have created the cursor first, at another message.
    return ConsumerBatch._(this, consumer, await _fetch(request, Duration.zero, _caller.remaining(options, clock)));
  }

  Future<Fields> _fetch(Json request, Duration wait, CallOptions? options) => _caller.call(
    '$_service/Fetch',
    {'topic': name, ...request, 'wait_ms': milliseconds('wait', wait)},
    CallOptions(timeout: _caller.timeoutOf(options) + wait, traceparent: options?.traceparent),
    hold: wait,
  );

  Future<Fields> _write(String rpc, Json request, CallOptions? options) =>
      _caller.write('$_service/$rpc', {'topic': name, ...request}, options);
}
